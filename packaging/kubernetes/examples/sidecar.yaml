# A service that is never restarted for a new database user. A sidecar, "leasehold run" without a program, keeps the current user in a
# file, which the service's driver reads for each new connection.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: shop
  namespace: shop
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: shop-template
  namespace: shop
data:
  pg_service.template: |
    [app]
    host=db.example.com
    dbname=app
    sslmode=verify-full
    user={{username}}
    password={{password}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
  namespace: shop
spec:
  selector:
    matchLabels:
      app: shop
  template:
    metadata:
      labels:
        app: shop
    spec:
      serviceAccountName: shop
      terminationGracePeriodSeconds: 60 # for the service to end, and then its user
      initContainers:
        - name: leasehold
          image: shop # built with: COPY --from=leasehold /leasehold /usr/local/bin/
          restartPolicy: Always # a sidecar: it starts before the service, and stops after it
          command:
            - leasehold
            - run
            - -method=kubernetes
            - -login=role=shop
            - -login=jwt=@/var/run/secrets/leasehold/token
            - -path=postgresql/creds/shop
            - -file=/run/shop/pg_service.conf=@/etc/shop/pg_service.template
          startupProbe: # the service waits for this
            exec:
              # Like "test -s", which a distroless image lacks: this only reads the file, and neither sends nor prints it.
              command: [leasehold, write, -output-policy, probe, file=@/run/shop/pg_service.conf]
            timeoutSeconds: 5
            periodSeconds: 1
            failureThreshold: 120
          env:
            - name: VAULT_ADDR
              value: https://leasehold.leasehold.svc:8200
            - name: VAULT_CACERT
              value: /etc/leasehold/ca.pem
          volumeMounts:
            - name: credential
              mountPath: /run/shop
            - name: template
              mountPath: /etc/shop
              readOnly: true
            - name: token
              mountPath: /var/run/secrets/leasehold
              readOnly: true
            - name: ca
              mountPath: /etc/leasehold
              readOnly: true
      containers:
        - name: shop
          image: shop
          env:
            - name: PGSERVICEFILE
              value: /run/shop/pg_service.conf
            - name: DATABASE_URL
              value: postgresql:///?service=app
          volumeMounts:
            - name: credential # the whole directory: a subPath would keep showing the first file
              mountPath: /run/shop
              readOnly: true
      volumes:
        - name: credential
          emptyDir:
            medium: Memory
            sizeLimit: 1Mi
        - name: template
          configMap:
            name: shop-template
        - name: token
          projected:
            sources:
              - serviceAccountToken:
                  path: token
                  audience: leasehold
                  expirationSeconds: 3600
        - name: ca
          configMap:
            name: leasehold-ca

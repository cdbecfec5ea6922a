# A program with a database user of its own, by "leasehold run": it logs in as the pod, leases the user, passes it on as
# environment variables, renews it, and has it dropped when the program ends.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: shop
  namespace: shop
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
      terminationGracePeriodSeconds: 60 # for the program to end, and then its login
      containers:
        - name: shop
          image: shop # built with: COPY --from=leasehold /leasehold /usr/local/bin/
          command:
            - leasehold
            - run
            - -method=kubernetes
            - -login=role=shop
            - -login=jwt=@/var/run/secrets/leasehold/token
            - -restart # with another login, when the old one has lived for its max_ttl
            - -path=database/creds/shop
            - -env=PGUSER=username
            - -env=PGPASSWORD=password
            - --
            - /app/server
          env:
            - name: VAULT_ADDR
              value: https://leasehold.leasehold.svc:8200
            - name: VAULT_CACERT
              value: /etc/leasehold/ca.pem
          volumeMounts:
            - name: token
              mountPath: /var/run/secrets/leasehold
              readOnly: true
            - name: ca
              mountPath: /etc/leasehold
              readOnly: true
      volumes:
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

# A program that reads its database user from a file, which the agent of OpenBao or Vault writes and renews beside it.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: shop
  namespace: shop
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: shop-agent
  namespace: shop
data:
  agent.hcl: |
    vault {
      address = "https://leasehold.leasehold.svc:8200"
      ca_cert = "/etc/leasehold/ca.pem"
    }
    auto_auth {
      method "kubernetes" {
        config = {
          role       = "shop"
          token_path = "/var/run/secrets/leasehold/token"
        }
      }
    }
    template {
      destination = "/leased/database.env"
      perms       = "0440"
      contents    = <<END
    {{ with secret "database/creds/shop" }}PGUSER={{ .Data.username }}
    PGPASSWORD={{ .Data.password }}{{ end }}
    END
    }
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
      securityContext:
        runAsUser: 1000
        fsGroup: 1000
      initContainers:
        - name: agent # a sidecar: it starts first, and runs on beside the program
          image: openbao # or vault
          restartPolicy: Always
          command: [bao, agent, -config=/etc/agent/agent.hcl]
          startupProbe: # the program starts when the file is there
            exec:
              command: [test, -s, /leased/database.env]
            periodSeconds: 1
            failureThreshold: 60
          volumeMounts:
            - name: agent
              mountPath: /etc/agent
              readOnly: true
            - name: token
              mountPath: /var/run/secrets/leasehold
              readOnly: true
            - name: ca
              mountPath: /etc/leasehold
              readOnly: true
            - name: leased
              mountPath: /leased
      containers:
        - name: shop
          image: shop
          command: [sh, -c, "set -ae; cat /leased/database.env > /started/database.env; . /started/database.env; exec /app/server"]
          # The agent leases another login before the old one is dropped, but the program has read the file only once. This
          # restarts it. A program that reads the file for each connection needs neither the probe nor the copy.
          livenessProbe:
            exec:
              command: [sh, -c, 'test "`cat /leased/database.env`" = "`cat /started/database.env`"']
            initialDelaySeconds: 5
            periodSeconds: 5
            failureThreshold: 1
          volumeMounts:
            - name: started
              mountPath: /started
            - name: leased
              mountPath: /leased
              readOnly: true
      volumes:
        - name: agent
          configMap:
            name: shop-agent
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
        - name: leased
          emptyDir:
            medium: Memory
        - name: started
          emptyDir:
            medium: Memory

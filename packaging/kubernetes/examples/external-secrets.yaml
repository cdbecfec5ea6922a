# A database user in a Kubernetes secret, by the External Secrets operator. It leases another one at each refresh and renews
# none, so refreshInterval must be well below the ttl of the user and of the role's token, here an hour each.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: shop
  namespace: shop
---
apiVersion: generators.external-secrets.io/v1alpha1
kind: VaultDynamicSecret
metadata:
  name: shop-database
  namespace: shop
spec:
  path: /database/creds/shop
  method: GET
  resultType: Data
  provider:
    server: https://leasehold.leasehold.svc:8200
    caProvider:
      type: ConfigMap
      name: leasehold-ca
      key: ca.pem
    auth:
      kubernetes:
        mountPath: kubernetes
        role: shop
        serviceAccountRef:
          name: shop
          audiences: [leasehold]
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata:
  name: shop-database
  namespace: shop
spec:
  refreshInterval: 30m
  target:
    name: shop-database # with the keys username and password
  dataFrom:
    - sourceRef:
        generatorRef:
          apiVersion: generators.external-secrets.io/v1alpha1
          kind: VaultDynamicSecret
          name: shop-database

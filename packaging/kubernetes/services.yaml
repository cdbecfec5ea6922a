# Rendered from packaging/helm/leasehold by "make manifests".
# For clients: https://leasehold.leasehold.svc:8200 is any node that serves.
apiVersion: v1
kind: Service
metadata:
  name: leasehold
  namespace: "leasehold"
  labels:
    app.kubernetes.io/name: leasehold
spec:
  selector:
    app.kubernetes.io/name: leasehold
  ports:
    - name: api
      port: 8200
      targetPort: api
---
# For the nodes: a name for each, which it has before it serves, since the nodes need each other to begin.
apiVersion: v1
kind: Service
metadata:
  name: leasehold-nodes
  namespace: "leasehold"
  labels:
    app.kubernetes.io/name: leasehold
    app.kubernetes.io/component: nodes # so that Prometheus finds each pod once
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: leasehold
  ports:
    - name: api
      port: 8200
      targetPort: api
    - name: cluster
      port: 8201
      targetPort: cluster
    - name: gossip
      port: 8301
      targetPort: gossip
    - name: gossip-udp
      port: 8301
      protocol: UDP
      targetPort: gossip-udp

apiVersion: v1
kind: ServiceAccount
metadata:
  name: leasehold
---
# Lets the nodes ask the API server whether a pod's token is genuine, for logins by auth/kubernetes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: leasehold-token-review
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:auth-delegator
subjects:
  - kind: ServiceAccount
    name: leasehold
    namespace: leasehold
---
# For clients: https://leasehold.leasehold.svc:8200 is any node that serves.
apiVersion: v1
kind: Service
metadata:
  name: leasehold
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
  labels:
    app.kubernetes.io/name: leasehold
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
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: leasehold
  labels:
    app.kubernetes.io/name: leasehold
spec:
  serviceName: leasehold-nodes
  replicas: 3
  podManagementPolicy: Parallel # a new cluster begins when all three are there
  minReadySeconds: 10 # in a rolling update each node catches up before the next one stops
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold
  template:
    metadata:
      labels:
        app.kubernetes.io/name: leasehold
    spec:
      serviceAccountName: leasehold
      enableServiceLinks: false # their variables would begin with LEASEHOLD_, like settings
      terminationGracePeriodSeconds: 60 # to hand leadership over and finish requests
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: leasehold
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: leasehold
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: leasehold
          image: leasehold
          args: [server]
          ports:
            - name: api
              containerPort: 8200
            - name: cluster
              containerPort: 8201
            - name: gossip
              containerPort: 8301
            - name: gossip-udp
              containerPort: 8301
              protocol: UDP
          env:
            - name: LEASEHOLD_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: LEASEHOLD_BOOTSTRAP_EXPECT
              value: "3"
            - name: LEASEHOLD_API_ADDR
              value: https://$(LEASEHOLD_NODE_ID).leasehold-nodes.$(NAMESPACE).svc:8200
            - name: LEASEHOLD_CLUSTER_ADDR
              value: $(LEASEHOLD_NODE_ID).leasehold-nodes.$(NAMESPACE).svc:8201
            - name: LEASEHOLD_LISTENER__ADDRESS
              value: 0.0.0.0:8200
            - name: LEASEHOLD_LISTENER__CLUSTER_ADDRESS
              value: 0.0.0.0:8201
            - name: LEASEHOLD_LISTENER__TLS_CERT_FILE
              value: /etc/leasehold/$(LEASEHOLD_NODE_ID).pem
            - name: LEASEHOLD_LISTENER__TLS_KEY_FILE
              value: /etc/leasehold/$(LEASEHOLD_NODE_ID)-key.pem
            - name: LEASEHOLD_CLUSTER_TLS__CA_FILE
              value: /etc/leasehold/ca.pem
            - name: LEASEHOLD_CLUSTER_TLS__CERT_FILE
              value: /etc/leasehold/$(LEASEHOLD_NODE_ID).pem
            - name: LEASEHOLD_CLUSTER_TLS__KEY_FILE
              value: /etc/leasehold/$(LEASEHOLD_NODE_ID)-key.pem
            - name: LEASEHOLD_GOSSIP__ADDRESS
              value: 0.0.0.0:8301
            # Gossip resolves a name only once, at the start, when the DNS may still have the previous pod's address. The
            # brackets are for IPv6, and do no harm with IPv4.
            - name: LEASEHOLD_GOSSIP__ADVERTISE_ADDR
              value: "[$(POD_IP)]:8301"
            - name: LEASEHOLD_GOSSIP__KEY_FILE
              value: /etc/leasehold/gossip.key
            - name: LEASEHOLD_GOSSIP__RETRY_JOIN
              value: leasehold-0.leasehold-nodes.$(NAMESPACE).svc:8301,leasehold-1.leasehold-nodes.$(NAMESPACE).svc:8301,leasehold-2.leasehold-nodes.$(NAMESPACE).svc:8301
            - name: LEASEHOLD_SEAL__KEY_FILE
              value: /etc/leasehold/seal.key
            - name: LEASEHOLD_LOG_FORMAT
              value: json
            # For "kubectl exec leasehold-0 -- /leasehold …".
            - name: VAULT_ADDR
              value: https://127.0.0.1:8200
            - name: VAULT_CACERT
              value: /etc/leasehold/ca.pem
          # Is healthy, votes, and knows the leader: the disruption budget lets another pod go only then. The pods of a new cluster
          # vote as soon as they have found each other, and wait for "operator init".
          readinessProbe:
            httpGet:
              scheme: HTTPS
              port: api
              path: /v1/sys/health?standbyok=true&voter=true&uninitcode=200
            periodSeconds: 3
            failureThreshold: 2
          # Answers at all. A node without a leader is not restarted, since that would not bring one.
          livenessProbe:
            httpGet:
              scheme: HTTPS
              port: api
              path: /v1/sys/seal-status
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
            limits:
              memory: 2Gi # a million leases take 1 GiB; no limit on the processor, which would delay elections
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/leasehold
            - name: keys
              mountPath: /etc/leasehold
              readOnly: true
      volumes:
        - name: keys
          secret:
            secretName: leasehold-keys
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
---
# Two of three nodes are a majority: drains and upgrades of machines take one at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: leasehold
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold
---
# Clients reach the API; the ports between the nodes are for the nodes alone.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: leasehold
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: api
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: leasehold
      ports:
        - port: cluster
        - port: gossip
        - port: gossip-udp
          protocol: UDP

# Rendered from packaging/helm/leasehold by "make manifests".
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: leasehold
  namespace: "leasehold"
  labels:
    app.kubernetes.io/name: leasehold
spec:
  serviceName: leasehold-nodes
  replicas: 3
  podManagementPolicy: Parallel # no pod is ready before a majority runs
  updateStrategy:
    type: OnDelete
    rollingUpdate: null # removes an existing set's default, which is refused with OnDelete
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold
  template:
    metadata:
      labels:
        app.kubernetes.io/name: leasehold
    spec:
      serviceAccountName: "leasehold"
      enableServiceLinks: false # their variables would begin with LEASEHOLD_, like settings
      terminationGracePeriodSeconds: 70 # for preStop, a drain_time of up to 30 s, and 30 s more
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/name: leasehold
            topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: leasehold
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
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
          image: leasehold:0.10.0
          imagePullPolicy: IfNotPresent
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
            - name: LEASEHOLD_BOOTSTRAP_EXPECT # has no effect once the cluster exists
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
            - name: LEASEHOLD_JOIN_TOKEN_FILE # only a node that is no member needs the file
              value: /etc/leasehold/$(LEASEHOLD_NODE_ID).join-token
            - name: LEASEHOLD_LOG_FORMAT
              value: "json"
            - name: LEASEHOLD_SEAL__KEY_FILE
              value: "/etc/leasehold/seal.key"
            # For "kubectl exec leasehold-0 -- /leasehold …".
            - name: VAULT_ADDR
              value: https://127.0.0.1:8200
            - name: VAULT_CACERT
              value: /etc/leasehold/ca.pem
          # Allows half an hour to load a large state, or to wait for a source of the seal key.
          startupProbe:
            httpGet:
              scheme: HTTPS
              port: api
              path: /v1/sys/seal-status
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 600
          # Is healthy, votes, and knows the leader: the disruption budget lets another pod go only then. The pods of a new cluster
          # vote as soon as they have found each other, and wait for "operator init".
          readinessProbe:
            httpGet:
              scheme: HTTPS
              port: api
              path: /v1/sys/health?standbyok=true&voter=true&uninitcode=200
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 2
          # Answers at all. A node without a leader is not restarted, since that would not bring one.
          livenessProbe:
            httpGet:
              scheme: HTTPS
              port: api
              path: /v1/sys/seal-status
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The Service drops the pod meanwhile, so that the connections that the node then ends go to other pods.
          lifecycle:
            preStop:
              sleep:
                seconds: 10
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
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
            secretName: "leasehold-keys"
            defaultMode: 0440
  # The API server adds apiVersion and kind, so Argo CD would see a difference without them.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi

{{- $settings := required "an empty \"settings:\" removes the chart's defaults: delete that line" .Values.settings }}
{{- $storage := $settings.storage | default dict }}
{{- $api := .Values.apiCertificate | default dict }}
{{- /* Uploads need a directory, but neither a shared nor a lasting one. */}}
{{- $needsSnapshotDir := and (dig "snapshot_upload" "aws_s3_bucket" "" $storage) (not $storage.snapshot_dir) }}
{{- /* Names and paths in the values take the place of ours. */}}
{{- $own := list }}
{{- range .Values.extraVolumes }}{{ $own = append $own .name }}{{ end }}
{{- range .Values.extraVolumeMounts }}{{ $own = append $own (clean .mountPath) }}{{ end }}
{{- $mountsSnapshots := and $needsSnapshotDir (not (has "/var/backups/leasehold" $own)) }}
{{- $shipsAudit := and .Values.extraContainers (not .Values.auditStorage.enabled) (not (has "/var/log/leasehold" $own)) }}
{{- $annotations := .Values.podAnnotations }}
{{- if or $mountsSnapshots $shipsAudit }}
  {{- $annotations = merge dict ($annotations | default dict) (dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "audit,snapshots") }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: leasehold
  namespace: {{ quote .Release.Namespace }}
  labels:
    app.kubernetes.io/name: leasehold
    {{- with .Values.extraLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  serviceName: leasehold-nodes
  replicas: {{ .Values.replicaCount }}
  podManagementPolicy: Parallel # no pod is ready before a majority runs
  updateStrategy:
    type: {{ .Values.updateStrategy.type }}
    {{- if eq .Values.updateStrategy.type "OnDelete" }}
    rollingUpdate: null # removes an existing set's default, which is refused with OnDelete
    {{- else }}
    rollingUpdate:
      partition: 0
      maxUnavailable: 1
    {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold
  template:
    metadata:
      labels:
        app.kubernetes.io/name: leasehold
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ quote .Values.serviceAccount.name }}
      enableServiceLinks: false # their variables would begin with LEASEHOLD_, like settings
      terminationGracePeriodSeconds: 70 # for preStop, a drain_time of up to 30 s, and 30 s more
      {{- if and .Values.affinity (not .Values.singleMachine) }}
        {{- pick .Values "affinity" | toYaml | nindent 6 }}
      {{- end }}
      {{- range list "topologySpreadConstraints" "nodeSelector" "tolerations" "priorityClassName" "imagePullSecrets" "shareProcessNamespace" }}
        {{- if get $.Values . }}
          {{- pick $.Values . | toYaml | nindent 6 }}
        {{- end }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        {{- if not .Values.openshift }}
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: leasehold
          image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ with .Values.image.digest }}@{{ . }}{{ end }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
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
              value: {{ quote .Values.replicaCount }}
            - name: LEASEHOLD_API_ADDR
              value: https://$(LEASEHOLD_NODE_ID).leasehold-nodes.$(NAMESPACE).svc:8200
            - name: LEASEHOLD_CLUSTER_ADDR
              value: $(LEASEHOLD_NODE_ID).leasehold-nodes.$(NAMESPACE).svc:8201
            - name: LEASEHOLD_LISTENER__ADDRESS
              value: 0.0.0.0:8200
            - name: LEASEHOLD_LISTENER__CLUSTER_ADDRESS
              value: 0.0.0.0:8201
            {{- if $api.secretName }}
            - name: LEASEHOLD_LISTENER__TLS_CERT_FILE
              value: /etc/leasehold-api/tls.crt
            - name: LEASEHOLD_LISTENER__TLS_KEY_FILE
              value: /etc/leasehold-api/tls.key
            {{- else }}
            - name: LEASEHOLD_LISTENER__TLS_CERT_FILE
              value: /etc/leasehold/$(LEASEHOLD_NODE_ID).pem
            - name: LEASEHOLD_LISTENER__TLS_KEY_FILE
              value: /etc/leasehold/$(LEASEHOLD_NODE_ID)-key.pem
            {{- end }}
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
            {{- if $needsSnapshotDir }}
            - name: LEASEHOLD_STORAGE__SNAPSHOT_DIR
              value: /var/backups/leasehold
            {{- end }}
            {{- include "leasehold.variables" (dict "prefix" "LEASEHOLD_" "settings" .Values.settings) | trim | nindent 12 }}
            # For "kubectl exec leasehold-0 -- /leasehold …".
            - name: VAULT_ADDR
              value: https://127.0.0.1:8200
            {{- if $api.secretName }}
            - name: VAULT_TLS_SERVER_NAME
              value: {{ include "leasehold.serverName" . | quote }}
            {{- if not $api.publicCA }}
            - name: VAULT_CACERT
              value: /etc/leasehold-api/ca.crt
            {{- end }}
            {{- else }}
            - name: VAULT_CACERT
              value: /etc/leasehold/ca.pem
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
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
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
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
            {{- if $api.secretName }}
            - name: api-certificate
              mountPath: /etc/leasehold-api
              readOnly: true
            {{- end }}
            {{- if or $shipsAudit .Values.auditStorage.enabled }}
            - name: audit
              mountPath: /var/log/leasehold
            {{- end }}
            {{- if $mountsSnapshots }}
            - name: snapshots
              mountPath: /var/backups/leasehold
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - name: keys
          {{- if .Values.certManager.enabled }}
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ quote .Values.existingSecret }}
              {{- range until (int .Values.replicaCount) }}
              - secret:
                  name: leasehold-{{ . }}-tls
                  {{- /* A required secret that is deleted after scaling down would stop all updates of the volume. */}}
                  optional: {{ ge . 3 }}
                  items:
                    - {key: tls.crt, path: leasehold-{{ . }}.pem}
                    - {key: tls.key, path: leasehold-{{ . }}-key.pem}
              {{- end }}
          {{- else }}
          secret:
            secretName: {{ quote .Values.existingSecret }}
            defaultMode: 0440
          {{- end }}
        {{- with $api.secretName }}
        - name: api-certificate
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
        {{- end }}
        {{- if and $shipsAudit (not (has "audit" $own)) }}
        - name: audit
          emptyDir: {}
        {{- end }}
        {{- if and $mountsSnapshots (not (has "snapshots" $own)) }}
        - name: snapshots
          emptyDir: {}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  # The API server adds apiVersion and kind, so Argo CD would see a difference without them.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        {{- include "leasehold.claim" .Values.persistence | nindent 8 }}
    {{- if .Values.auditStorage.enabled }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: audit
      spec:
        {{- include "leasehold.claim" .Values.auditStorage | nindent 8 }}
    {{- end }}

# The nodes of ../kubernetes with scheduled snapshots: see "Backups" in docs/operate/kubernetes.md.
# The pods share one claim, because the claim templates of an existing stateful set cannot be changed.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: leasehold
resources:
  - ../kubernetes
  - claim.yaml
patches:
  - target:
      kind: StatefulSet
      name: leasehold
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: LEASEHOLD_STORAGE__SNAPSHOT_DIR, value: /var/backups/leasehold}
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: backups, mountPath: /var/backups/leasehold}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: backups, persistentVolumeClaim: {claimName: leasehold-backups}}

# Three nodes of Leasehold: docs/operate/kubernetes.md says how to begin.
# The namespace must exist, and hold the secret leasehold-keys.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: leasehold
resources:
  - access.yaml
  - services.yaml
  - statefulset.yaml
  - disruption.yaml
  - network.yaml
images:
  - name: leasehold
    newName: leasehold # the image as your registry has it; newTag overrides the version

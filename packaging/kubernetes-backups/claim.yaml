apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: leasehold-backups
  labels:
    app.kubernetes.io/name: leasehold
spec:
  #storageClassName: nfs # one that several machines can mount, unless the default is such a class
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 20Gi # for 31 large snapshots

# Add these to your values for an audit device with file_path=/var/log/leasehold/audit.log.
# Each pod keeps that file and seven earlier ones of 1 GiB. Older records are deleted, so ship those that you need.
auditStorage:
  enabled: true # only possible at the installation
  size: 10Gi
shareProcessNamespace: true # for the signal; the container can then read the node's keys, so use an image that you trust
extraContainers:
  - name: rotate-audit
    image: busybox:1.37 # as your registry has it
    workingDir: /var/log/leasehold
    env:
      - {name: MAX_BYTES, value: "1073741824"}
    command:
      - sh
      - -c
      - |
        while sleep 5; do
          [ -f audit.log ] && [ "$(stat -c %s audit.log)" -ge "$MAX_BYTES" ] || continue
          for n in 6 5 4 3 2 1; do
            [ ! -f audit.log.$n ] || mv -f audit.log.$n audit.log.$((n + 1))
          done
          mv audit.log audit.log.1
          for process in /proc/[0-9]*; do # not every image has pgrep
            case "$(tr '\0' ' ' <$process/cmdline)" in "/leasehold server "*) kill -HUP ${process#/proc/} ;; esac
          done
        done
    volumeMounts:
      - {name: audit, mountPath: /var/log/leasehold}
    resources:
      requests: {cpu: 10m, memory: 16Mi}
      limits: {memory: 32Mi}
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: [ALL]

# A member of the cluster in patronicluster_test.go, which fills in the variables.
scope: app
name: ${name}

restapi:
  listen: ${api}
  connect_address: ${api}

etcd3:
  host: ${etcd}

bootstrap:
  dcs:
    # A failover begins when the leader's key expires. Patroni accepts no shorter TTL.
    ttl: 20
    loop_wait: 1
    retry_timeout: 9
    postgresql:
      use_pg_rewind: true
  initdb:
    - no-sync
    - encoding: UTF8

postgresql:
  listen: ${address}
  connect_address: ${address}
  bin_dir: ${programs}
  data_dir: ${dir}/${name}
  pgpass: ${dir}/${name}.pgpass
  authentication:
    superuser: {username: postgres, password: ${password}}
    replication: {username: replicator, password: of-the-replicator}
  pg_hba:
    - host all all 127.0.0.1/32 scram-sha-256
    - host replication replicator 127.0.0.1/32 scram-sha-256
  parameters:
    unix_socket_directories: ""
    shared_buffers: 16MB
    fsync: "off"
    dynamic_shared_memory_type: mmap # a server that is killed would leave its segments in /dev/shm

# The machine's watchdog would restart it after a member is killed.
watchdog:
  mode: "off"

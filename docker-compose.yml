# Three nodes, with their APIs on the ports 8210, 8220 and 8230 of this host. "docker-compose up" builds the image if there is none,
# creates the keys in .compose, starts the nodes and prints how to connect. See docs/start/compose.md.
#
# Variables, in the environment or in .env: N1_PORT to N5_PORT publish other ports; GO_IMAGE is the image that compiles.
# Profiles: "extra" has nodes 4 and 5 (docs/operate/members.md), "database" a PostgreSQL to lease users of (docs/start/compose.md).
#
# Clients and nodes use TLS. Each node has its own certificate in .compose/n<i>, signed by .compose/ca.pem. No node gets the CA's key.

x-container: &container
  image: leasehold:latest
  pull_policy: never # the image is not published: one of this name in a registry is somebody else's
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# Of the services that start together, only "keys" builds: parallel builds of one image name fail in compose v2.
x-build: &build
  context: .
  args:
    GO_IMAGE: ${GO_IMAGE:-golang:1.27}

x-after-keys: &after-keys
  keys:
    condition: service_completed_successfully

x-node: &node
  <<: *container
  depends_on: *after-keys
  restart: unless-stopped
  stop_grace_period: 40s # more than drain_time and 25 s
  networks: [cluster]
  extra_hosts: ["host.docker.internal:host-gateway"] # for a database on the host; only Docker Desktop has this name by itself

x-environment: &environment
  LEASEHOLD_BOOTSTRAP_EXPECT: "3"
  LEASEHOLD_BOOTSTRAP_ROOT_TOKEN_FILE: /run/leasehold/root-token
  LEASEHOLD_JOIN_TOKEN_FILE: /run/leasehold/tls/join-token
  LEASEHOLD_LISTENER__ADDRESS: 0.0.0.0:8200
  LEASEHOLD_LISTENER__CLUSTER_ADDRESS: 0.0.0.0:8201
  LEASEHOLD_LISTENER__TLS_CERT_FILE: /run/leasehold/tls/node.pem
  LEASEHOLD_LISTENER__TLS_KEY_FILE: /run/leasehold/tls/node-key.pem
  LEASEHOLD_CLUSTER_TLS__CA_FILE: /run/leasehold/tls/ca.pem
  LEASEHOLD_CLUSTER_TLS__CERT_FILE: /run/leasehold/tls/node.pem
  LEASEHOLD_CLUSTER_TLS__KEY_FILE: /run/leasehold/tls/node-key.pem
  LEASEHOLD_GOSSIP__ADDRESS: 0.0.0.0:8301
  LEASEHOLD_GOSSIP__KEY_FILE: /run/leasehold/gossip.key
  LEASEHOLD_GOSSIP__RETRY_JOIN: n1:8301,n2:8301,n3:8301
  LEASEHOLD_SEAL__KEY_FILE: /run/leasehold/seal.key
  LEASEHOLD_STORAGE__PATH: /var/lib/leasehold
  LEASEHOLD_STORAGE__SNAPSHOT_DIR: /var/backups/leasehold
  # For the health check, which is "leasehold status".
  VAULT_ADDR: https://127.0.0.1:8200
  VAULT_CACERT: /run/leasehold/tls/ca.pem

services:
  # Creates the files that are missing in .compose, prints how to connect, and exits. LEASEHOLD_COMPOSE_KEYS selects this.
  keys:
    <<: *container
    build: *build
    container_name: leasehold-keys
    environment:
      LEASEHOLD_COMPOSE_KEYS: /clone
      N1_PORT: ${N1_PORT:-8210}
    # It writes as root, and gives the files to the owner of docker-compose.yml.
    user: "0:0"
    cap_add: [CHOWN, DAC_OVERRIDE, FOWNER]
    network_mode: none
    healthcheck: {disable: true}
    tmpfs: [/var/lib/leasehold] # instead of the image's anonymous volume
    volumes:
      - ./.compose:/clone/.compose
      - ./docker-compose.yml:/clone/docker-compose.yml:ro
  n1:
    <<: *node
    hostname: n1
    container_name: leasehold-n1
    ports: ["127.0.0.1:${N1_PORT:-8210}:8200"]
    environment:
      <<: *environment
      LEASEHOLD_NODE_ID: n1
      LEASEHOLD_API_ADDR: https://n1:8200
      LEASEHOLD_CLUSTER_ADDR: n1:8201
      LEASEHOLD_GOSSIP__ADVERTISE_ADDR: n1:8301
    volumes:
      - n1:/var/lib/leasehold
      - n1-audit:/var/log/leasehold
      - backups:/var/backups/leasehold
      - ./.compose/n1:/run/leasehold/tls:ro
      - ./.compose/seal.key:/run/leasehold/seal.key:ro
      - ./.compose/gossip.key:/run/leasehold/gossip.key:ro
      - ./.compose/root-token:/run/leasehold/root-token:ro
  n2:
    <<: *node
    hostname: n2
    container_name: leasehold-n2
    ports: ["127.0.0.1:${N2_PORT:-8220}:8200"]
    environment:
      <<: *environment
      LEASEHOLD_NODE_ID: n2
      LEASEHOLD_API_ADDR: https://n2:8200
      LEASEHOLD_CLUSTER_ADDR: n2:8201
      LEASEHOLD_GOSSIP__ADVERTISE_ADDR: n2:8301
    volumes:
      - n2:/var/lib/leasehold
      - n2-audit:/var/log/leasehold
      - backups:/var/backups/leasehold
      - ./.compose/n2:/run/leasehold/tls:ro
      - ./.compose/seal.key:/run/leasehold/seal.key:ro
      - ./.compose/gossip.key:/run/leasehold/gossip.key:ro
      - ./.compose/root-token:/run/leasehold/root-token:ro
  n3:
    <<: *node
    hostname: n3
    container_name: leasehold-n3
    ports: ["127.0.0.1:${N3_PORT:-8230}:8200"]
    environment:
      <<: *environment
      LEASEHOLD_NODE_ID: n3
      LEASEHOLD_API_ADDR: https://n3:8200
      LEASEHOLD_CLUSTER_ADDR: n3:8201
      LEASEHOLD_GOSSIP__ADVERTISE_ADDR: n3:8301
    volumes:
      - n3:/var/lib/leasehold
      - n3-audit:/var/log/leasehold
      - backups:/var/backups/leasehold
      - ./.compose/n3:/run/leasehold/tls:ro
      - ./.compose/seal.key:/run/leasehold/seal.key:ro
      - ./.compose/gossip.key:/run/leasehold/gossip.key:ro
      - ./.compose/root-token:/run/leasehold/root-token:ro
  n4:
    <<: *node
    profiles: [extra]
    hostname: n4
    container_name: leasehold-n4
    ports: ["127.0.0.1:${N4_PORT:-8240}:8200"]
    environment:
      <<: *environment
      LEASEHOLD_BOOTSTRAP_EXPECT: "0"
      LEASEHOLD_NODE_ID: n4
      LEASEHOLD_API_ADDR: https://n4:8200
      LEASEHOLD_CLUSTER_ADDR: n4:8201
      LEASEHOLD_GOSSIP__ADVERTISE_ADDR: n4:8301
    volumes:
      - n4:/var/lib/leasehold
      - n4-audit:/var/log/leasehold
      - backups:/var/backups/leasehold
      - ./.compose/n4:/run/leasehold/tls:ro
      - ./.compose/seal.key:/run/leasehold/seal.key:ro
      - ./.compose/gossip.key:/run/leasehold/gossip.key:ro
      - ./.compose/root-token:/run/leasehold/root-token:ro
  n5:
    <<: *node
    profiles: [extra]
    hostname: n5
    container_name: leasehold-n5
    ports: ["127.0.0.1:${N5_PORT:-8250}:8200"]
    environment:
      <<: *environment
      LEASEHOLD_BOOTSTRAP_EXPECT: "0"
      LEASEHOLD_NODE_ID: n5
      LEASEHOLD_API_ADDR: https://n5:8200
      LEASEHOLD_CLUSTER_ADDR: n5:8201
      LEASEHOLD_GOSSIP__ADVERTISE_ADDR: n5:8301
    volumes:
      - n5:/var/lib/leasehold
      - n5-audit:/var/log/leasehold
      - backups:/var/backups/leasehold
      - ./.compose/n5:/run/leasehold/tls:ro
      - ./.compose/seal.key:/run/leasehold/seal.key:ro
      - ./.compose/gossip.key:/run/leasehold/gossip.key:ro
      - ./.compose/root-token:/run/leasehold/root-token:ro
  # The command line, with the root token and the addresses of three nodes: docker-compose run --rm cli status
  cli:
    <<: *container
    build: *build
    profiles: [cli]
    command: [status]
    networks: [cluster]
    environment:
      HOME: /run/leasehold
      VAULT_ADDR: https://n1:8200,https://n2:8200,https://n3:8200
      VAULT_CACERT: /run/leasehold/ca.pem
      VAULT_MAX_RETRIES: "10"
    healthcheck: {disable: true}
    tmpfs: [/var/lib/leasehold]
    volumes:
      - ./.compose/ca.pem:/run/leasehold/ca.pem:ro
      - ./.compose/root-token:/run/leasehold/.vault-token:ro
  # Reached by the nodes as postgres:5432, and by nothing outside their network. It runs as the nodes do,
  # so that it can read its secrets.
  postgres:
    profiles: [database]
    image: postgres:15
    hostname: postgres
    container_name: leasehold-postgres
    depends_on: *after-keys
    user: "65532:65532"
    restart: unless-stopped
    stop_grace_period: 30s
    read_only: true
    tmpfs: [/tmp, /var/run/postgresql]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    networks: [cluster]
    environment:
      PGDATA: /var/lib/postgresql/data/app # the folder above it belongs to the image's own user
      POSTGRES_DB: app
      POSTGRES_PASSWORD_FILE: /run/leasehold/superuser-password
      ACCOUNT_PASSWORD_FILE: /run/leasehold/leasehold-password
    # Over TCP, since the server that runs the script below has a socket alone.
    healthcheck:
      test: [CMD, pg_isready, --host=127.0.0.1, --username=postgres, --dbname=app]
      interval: 5s
      timeout: 5s
      retries: 12
    volumes:
      - postgres:/var/lib/postgresql/data
      - ./.compose/postgres:/run/leasehold:ro
      - ./scripts/compose/postgres.sql:/docker-entrypoint-initdb.d/leasehold.sql:ro

networks:
  cluster: {}

volumes:
  n1: {}
  n1-audit: {}
  n2: {}
  n2-audit: {}
  n3: {}
  n3-audit: {}
  n4: {}
  n4-audit: {}
  n5: {}
  n5-audit: {}
  backups: {}
  postgres: {}

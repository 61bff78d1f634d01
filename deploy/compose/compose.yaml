# A three-member cluster on one host. Start it from this directory:
#
#   docker compose up --build --wait
#   docker compose exec n1 distrokv status --cluster -w table
#
# The members serve clients on ports 2379, 22379 and 32379 of localhost, without TLS or authentication.
name: distrokv

x-image: &image
  build: { context: ../.., dockerfile: deploy/container/Containerfile }
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-member: &member
  <<: *image
  restart: unless-stopped
  depends_on:
    secret: { condition: service_completed_successfully }
  tmpfs: [/tmp]
  mem_limit: 1g
  # Longer than --stop-wait.
  stop_grace_period: 70s
  environment:
    DISTROKV_DATA_DIR: /data/store
    DISTROKV_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    DISTROKV_LISTEN_PEER_URLS: http://0.0.0.0:2380
    DISTROKV_LISTEN_METRICS_URLS: http://0.0.0.0:2381
    DISTROKV_MEMBERS_FILE: /membership/members
    DISTROKV_PEER_SECRET_FILE: /secret/peer
    DISTROKV_AUTO_COMPACTION_RETENTION: 1h
  healthcheck:
    test:
      [
        CMD,
        bash,
        -c,
        "exec 3<>/dev/tcp/127.0.0.1/2381 && printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3 && exec grep -q '^HTTP/1.. 200' <&3",
      ]
    interval: 5s
    timeout: 5s
    start_period: 60s

services:
  # Generates, once, the secret with which members prove that they belong to the cluster. The volume is mounted at /data
  # because a new volume takes the owner of that directory in the image.
  secret:
    <<: *image
    entrypoint: [node, -e, "fs.existsSync('/data/peer') || fs.writeFileSync('/data/peer', crypto.randomUUID())"]
    network_mode: none
    volumes: ['secret:/data']

  n1:
    <<: *member
    command: [server, --name=n1, '--advertise-client-urls=http://n1:2379', '--initial-advertise-peer-urls=http://n1:2380']
    ports: ['127.0.0.1:2379:2379']
    volumes: ['n1:/data', 'secret:/secret:ro', './membership:/membership:ro']

  n2:
    <<: *member
    command: [server, --name=n2, '--advertise-client-urls=http://n2:2379', '--initial-advertise-peer-urls=http://n2:2380']
    ports: ['127.0.0.1:22379:2379']
    volumes: ['n2:/data', 'secret:/secret:ro', './membership:/membership:ro']

  n3:
    <<: *member
    command: [server, --name=n3, '--advertise-client-urls=http://n3:2379', '--initial-advertise-peer-urls=http://n3:2380']
    ports: ['127.0.0.1:32379:2379']
    volumes: ['n3:/data', 'secret:/secret:ro', './membership:/membership:ro']

volumes:
  secret:
  n1:
  n2:
  n3:

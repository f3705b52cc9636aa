# A demonstration on one machine: three nodes with certificates, a gateway before a shop, Prometheus and Grafana.
# Load the image first; docs/operating/compose.md has the steps. `down` keeps the records, and `down --volumes` deletes them.
name: hapax

x-hapax: &hapax
  image: ${HAPAX_IMAGE:-localhost/hapax:0.4.0}
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]

x-node: &node
  <<: *hapax
  restart: unless-stopped
  stop_grace_period: 60s
  depends_on:
    certificates: {condition: service_completed_successfully}

x-admin: &admin
  <<: *hapax
  environment: &client-environment
    HAPAX_CLUSTER: node-1:7401,node-2:7401,node-3:7401
    HAPAX_SECURITY_DIR: /security
  volumes: [admin-security:/security:ro]
  healthcheck: {disable: true}

services:
  # Makes the authority once, and renews all certificates at each `up`. No other service sees the authority's key.
  certificates:
    <<: *hapax
    # New volumes belong to root; the group lets the other services read their keys.
    user: "0:65532"
    network_mode: none
    command: [cert, ensure, --config=/node.toml, --access=/access.toml, --out=/pki]
    healthcheck: {disable: true}
    volumes:
      - ./node.toml:/node.toml:ro,z
      - ./access.toml:/access.toml:ro,z
      - authority:/pki/ca
      - node-1-security:/pki/node-1
      - node-2-security:/pki/node-2
      - node-3-security:/pki/node-3
      - admin-security:/pki/admin
      - archive-security:/pki/archive
      - gateway-security:/pki/gateway
      - prometheus-security:/pki/prometheus

  node-1:
    <<: *node
    environment: {HAPAX_NODE_NAME: node-1}
    volumes:
      - ./node.toml:/etc/hapax/node.toml:ro,z
      - node-1-security:/etc/hapax/security:ro
      - node-1-data:/var/lib/hapax
  node-2:
    <<: *node
    environment: {HAPAX_NODE_NAME: node-2}
    volumes:
      - ./node.toml:/etc/hapax/node.toml:ro,z
      - node-2-security:/etc/hapax/security:ro
      - node-2-data:/var/lib/hapax
  node-3:
    <<: *node
    environment: {HAPAX_NODE_NAME: node-3}
    volumes:
      - ./node.toml:/etc/hapax/node.toml:ro,z
      - node-3-security:/etc/hapax/security:ro
      - node-3-data:/var/lib/hapax

  # The command line: docker compose run --rm hapax status
  hapax:
    <<: *admin
    profiles: [tools]
    command: [status]

  # The follower of docs/operating/archive.md. After `init`, uncomment its client in access.toml, and run:
  #   age-keygen -o ~/key.txt
  #   ARCHIVE_KEY=$(age-keygen -y ~/key.txt) docker compose --profile archive up --detach
  # It writes to the volume archive-data, which `down --volumes` deletes too. For a bucket, set ARCHIVE_PLACE and the variables below.
  archive:
    <<: *hapax
    profiles: [archive]
    command: [backup, "${ARCHIVE_PLACE:-/var/lib/hapax/archive}", --follow, "--encrypt-to=${ARCHIVE_KEY:-}"]
    restart: unless-stopped
    healthcheck: {disable: true}
    environment:
      <<: *client-environment
      SSL_CERT_FILE: /authorities.crt
      # From your shell, if set. Add those of another store.
      AWS_REGION:
      AWS_ACCESS_KEY_ID:
      AWS_SECRET_ACCESS_KEY:
      AWS_SESSION_TOKEN:
      AWS_ENDPOINT:
      AWS_ALLOW_HTTP:
    volumes:
      - archive-security:/security:ro
      - archive-data:/var/lib/hapax
      # The image has no CA certificates.
      - ${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}:/authorities.crt:ro
    depends_on:
      certificates: {condition: service_completed_successfully}

  gateway:
    <<: *hapax
    command: [gateway, --config=/etc/hapax/gateway.toml]
    restart: unless-stopped
    # More than drain_ms: a request that is cut off ends in doubt.
    stop_grace_period: 90s
    ports: ["127.0.0.1:${SHOP_PORT:-8080}:8080"]
    volumes:
      - ./gateway.toml:/etc/hapax/gateway.toml:ro,z
      - gateway-security:/etc/hapax/security:ro
    depends_on:
      certificates: {condition: service_completed_successfully}
      shop: {condition: service_started}

  shop:
    image: docker.io/library/python:3.13-alpine
    command: [python3, -u, /shop.py]
    user: "65534:65534"
    read_only: true
    restart: unless-stopped
    volumes:
      - ./shop.py:/shop.py:ro,z

  prometheus:
    image: docker.io/prom/prometheus:v3.5.0
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus, --storage.tsdb.retention.time=31d]
    group_add: ["65532"]
    restart: unless-stopped
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro,z
      - ../prometheus:/rules:ro,z
      - prometheus-security:/security:ro
      - prometheus-data:/prometheus
    depends_on:
      certificates: {condition: service_completed_successfully}

  grafana:
    image: docker.io/grafana/grafana:12.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /dashboards/payments.json
    restart: unless-stopped
    ports: ["127.0.0.1:${GRAFANA_PORT:-3000}:3000"]
    volumes:
      - ./grafana/datasources.yml:/etc/grafana/provisioning/datasources/hapax.yml:ro,z
      - ./grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/hapax.yml:ro,z
      - ../grafana/dashboards:/dashboards:ro,z

volumes:
  authority:
  node-1-data:
  node-2-data:
  node-3-data:
  node-1-security:
  node-2-security:
  node-3-security:
  admin-security:
  archive-security:
  archive-data:
  gateway-security:
  prometheus-security:
  prometheus-data:

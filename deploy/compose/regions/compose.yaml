# A demonstration on one machine: the regions eu and us and the witness ap, each one node with an authority of its own.
# Load the image first; docs/operating/compose.md has the steps. `down` keeps the records, and `down --volumes` deletes them.
name: hapax-regions

x-hapax: &hapax
  image: ${HAPAX_IMAGE:-localhost/hapax:0.4.0}
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]

x-setup: &setup
  <<: *hapax
  # New volumes belong to root; the group lets the other services read their keys.
  user: "0:65532"
  network_mode: none
  healthcheck: {disable: true}

x-node: &node
  <<: *hapax
  restart: unless-stopped
  stop_grace_period: 60s

x-admin: &admin
  <<: *hapax
  profiles: [tools]
  command: [region, status]
  healthcheck: {disable: true}

x-done: &done
  condition: service_completed_successfully

services:
  # Each makes a region's authority once, and renews its certificates at each `up`.
  eu-certificates:
    <<: *setup
    command: [cert, ensure, --config=/node.toml, --access=/access.toml, --out=/pki]
    volumes:
      - ./eu.toml:/node.toml:ro,z
      - ./access.toml:/access.toml:ro,z
      - eu-authority:/pki/ca
      - eu-security:/pki/eu
      - eu-admin:/pki/admin
  us-certificates:
    <<: *setup
    command: [cert, ensure, --config=/node.toml, --access=/access.toml, --out=/pki]
    volumes:
      - ./us.toml:/node.toml:ro,z
      - ./access.toml:/access.toml:ro,z
      - us-authority:/pki/ca
      - us-security:/pki/us
      - us-admin:/pki/admin
  ap-certificates:
    <<: *setup
    command: [cert, ensure, --config=/node.toml, --access=/access.toml, --out=/pki]
    volumes:
      - ./ap.toml:/node.toml:ro,z
      - ./access.toml:/access.toml:ro,z
      - ap-authority:/pki/ca
      - ap-security:/pki/ap
      - ap-admin:/pki/admin

  # Each copies ca.crt of another region to a node's regions/NAME.crt.
  eu-trusts-us:
    <<: *setup
    command: [cert, trust, us, --authority=/other/ca.crt, /own]
    volumes: [eu-security:/own, us-security:/other:ro]
    depends_on: {eu-certificates: *done, us-certificates: *done}
  eu-trusts-ap:
    <<: *setup
    command: [cert, trust, ap, --authority=/other/ca.crt, /own]
    volumes: [eu-security:/own, ap-security:/other:ro]
    depends_on: {eu-certificates: *done, ap-certificates: *done}
  us-trusts-eu:
    <<: *setup
    command: [cert, trust, eu, --authority=/other/ca.crt, /own]
    volumes: [us-security:/own, eu-security:/other:ro]
    depends_on: {us-certificates: *done, eu-certificates: *done}
  us-trusts-ap:
    <<: *setup
    command: [cert, trust, ap, --authority=/other/ca.crt, /own]
    volumes: [us-security:/own, ap-security:/other:ro]
    depends_on: {us-certificates: *done, ap-certificates: *done}
  ap-trusts-eu:
    <<: *setup
    command: [cert, trust, eu, --authority=/other/ca.crt, /own]
    volumes: [ap-security:/own, eu-security:/other:ro]
    depends_on: {ap-certificates: *done, eu-certificates: *done}
  ap-trusts-us:
    <<: *setup
    command: [cert, trust, us, --authority=/other/ca.crt, /own]
    volumes: [ap-security:/own, us-security:/other:ro]
    depends_on: {ap-certificates: *done, us-certificates: *done}

  eu:
    <<: *node
    volumes:
      - ./eu.toml:/etc/hapax/node.toml:ro,z
      - eu-security:/etc/hapax/security:ro
      - eu-data:/var/lib/hapax
    depends_on: {eu-trusts-us: *done, eu-trusts-ap: *done}
  us:
    <<: *node
    volumes:
      - ./us.toml:/etc/hapax/node.toml:ro,z
      - us-security:/etc/hapax/security:ro
      - us-data:/var/lib/hapax
    depends_on: {us-trusts-eu: *done, us-trusts-ap: *done}
  ap:
    <<: *node
    volumes:
      - ./ap.toml:/etc/hapax/node.toml:ro,z
      - ap-security:/etc/hapax/security:ro
      - ap-data:/var/lib/hapax
    depends_on: {ap-trusts-eu: *done, ap-trusts-us: *done}

  # The command line in each region: docker compose run --rm hapax-eu region status
  hapax-eu:
    <<: *admin
    environment: {HAPAX_CLUSTER: "eu:7401", HAPAX_SECURITY_DIR: /security}
    volumes: [eu-admin:/security:ro]
  hapax-us:
    <<: *admin
    environment: {HAPAX_CLUSTER: "us:7401", HAPAX_SECURITY_DIR: /security}
    volumes: [us-admin:/security:ro]
  hapax-ap:
    <<: *admin
    environment: {HAPAX_CLUSTER: "ap:7401", HAPAX_SECURITY_DIR: /security}
    volumes: [ap-admin:/security:ro]

volumes:
  eu-authority:
  eu-security:
  eu-admin:
  eu-data:
  us-authority:
  us-security:
  us-admin:
  us-data:
  ap-authority:
  ap-security:
  ap-admin:
  ap-data:

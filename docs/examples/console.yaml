# Part of one site with the other files in this folder; see ../hand-written.md.
site: home
credentials: CONSOLE_CREDENTIALS
accounts:
  - { username: operator, role: operator, passwordHash: "PASSWORD_HASH" }
accessToken: CONSOLE_TOKEN
dataDir: data/console
listen: { host: 127.0.0.1, port: 8080 }
brokers:
  - { id: broker-1, host: 127.0.0.1, port: 1883 }
gateways:
  - { id: gateway-1, http: "http://127.0.0.1:8181" }
store: { url: "http://127.0.0.1:8086", others: ["http://127.0.0.1:8087"], database: lattice }

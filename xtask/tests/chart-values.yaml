# Values for the `chart` and `pods` steps of `cargo xtask release --check`.
image:
  repository: registry.example/shop
tls:
  certificatesSecret: shop-certificates
  keysSecret: shop-keys
storage:
  size: 10Gi
  className: fast
api:
  tokenSecret: shop-api
releases:
  variablesSecret: shop-variables
config: |
  [[module]]
  path = "/app/app.wasm"
env:
  - {name: NX_LOG_FORMAT, value: json}
podAnnotations:
  prometheus.io/port: "9100"
volumeMounts:
  - {name: uploads, mountPath: /uploads}
volumes:
  - {name: uploads, emptyDir: {}}

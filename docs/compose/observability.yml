# Prometheus and Grafana for the nodes in targets.yml:
#
#   GRAFANA_PASSWORD=... docker compose -f docs/compose/observability.yml up -d
#
# Both use the host's network, so that Prometheus reaches nodes that listen on 127.0.0.1.
# Both listen on loopback only: Grafana on port 3000, Prometheus on port 9090.
name: numax-observability

services:
  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    network_mode: host
    command:
      - --config.file=/etc/numax/compose/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --web.listen-address=127.0.0.1:9090
    volumes:
      - ./:/etc/numax/compose:ro
      - ../alerts:/etc/numax/alerts:ro
      - prometheus:/prometheus

  grafana:
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    network_mode: host
    environment:
      GF_SERVER_HTTP_ADDR: 127.0.0.1
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:?choose a password for the Grafana user admin}
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/numax/dashboards/numax.json
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
    volumes:
      - ./grafana-datasource.yml:/etc/grafana/provisioning/datasources/numax.yml:ro
      - ./grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/numax.yml:ro
      - ../dashboards:/etc/numax/dashboards:ro
      - grafana:/var/lib/grafana

volumes:
  prometheus:
  grafana:

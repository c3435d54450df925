# Three nodes (deploy/compose.yaml), and optionally Prometheus and Grafana. See docs/deploy.md.
#     docker compose up
#     docker compose --profile monitoring up
services:
  node1:
    extends: {file: deploy/compose.yaml, service: node1}
  node2:
    extends: {file: deploy/compose.yaml, service: node2}
  node3:
    extends: {file: deploy/compose.yaml, service: node3}

  prometheus:
    profiles: [monitoring]
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    ports: ["127.0.0.1:${STELE_PORTS:-784}7:9090"]
    volumes:
      - ./deploy/monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./deploy/monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
    restart: unless-stopped

  grafana:
    profiles: [monitoring]
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.1.0}
    ports: ["127.0.0.1:${STELE_PORTS:-784}8:3000"]
    environment:
      # Anyone on this machine may view. There is no account, and so no default password.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/stele.json
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_NEWS_NEWS_FEED_ENABLED: "false"
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
    volumes:
      - ./deploy/monitoring/grafana-datasource.yml:/etc/grafana/provisioning/datasources/stele.yml:ro
      - ./deploy/monitoring/grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/stele.yml:ro
      - ./deploy/monitoring/dashboard.json:/etc/grafana/dashboards/stele.json:ro
    restart: unless-stopped

volumes:
  node1:
  node2:
  node3:
  prometheus:

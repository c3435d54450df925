# Where Grafana finds dashboard.json in the monitoring profile of compose.yaml.
apiVersion: 1
providers:
  - name: stele
    type: file
    options:
      path: /etc/grafana/dashboards

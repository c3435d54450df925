# Prometheus in the monitoring profile of compose.yaml.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: stele
    static_configs:
      - targets: ["node1:7837", "node2:7837", "node3:7837"]

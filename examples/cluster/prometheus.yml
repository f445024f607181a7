global:
  scrape_interval: 5s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: wkim
    static_configs:
      - {targets: ["node1:5300"], labels: {id: "1"}}
      - {targets: ["node2:5300"], labels: {id: "2"}}
      - {targets: ["node3:5300"], labels: {id: "3"}}

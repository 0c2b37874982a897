# Prometheus 2.42 or later for a cluster outside Kubernetes. Use this file, or add its entries to
# yours. Paths are relative to this file. To be notified, also name your Alertmanager under
# "alerting".
global:
  evaluation_interval: 30s

rule_files:
  - keysteward-rules.yml

scrape_configs:
  - job_name: keysteward
    scrape_interval: 30s
    scheme: https
    # keysteward tls client prometheus --role viewer --out certificates
    # Unlike a token, a certificate also works after a restore, and at a node that starts without a
    # leader.
    tls_config:
      ca_file: keysteward-ca.crt # a copy of certificates/ca/api.crt
      cert_file: prometheus.crt
      key_file: prometheus.key
    static_configs:
      - targets: ["n1.example:8200", "n2.example:8200", "n3.example:8200"] # EDIT: every node, not a load balancer
    # Only the Grafana dashboard needs these labels.
    relabel_configs:
      - {source_labels: [job], target_label: namespace}
      - {source_labels: [__address__], target_label: pod}

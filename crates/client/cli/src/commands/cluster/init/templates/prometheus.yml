# Prometheus for the cluster {name}. It needs ca.crt, prometheus-password and rules.yaml in the folder of this file, and the user that
# `muster user create prometheus < prometheus-password` creates.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [rules.yaml]

scrape_configs:
  - job_name: "{name}"
    scheme: https
    tls_config:
      ca_file: ca.crt
    basic_auth:
      username: prometheus
      password_file: prometheus-password
    static_configs:
      - targets: {targets}

# An example for Prometheus. The alerts need "diskv" in the name of the job, and a different
# job or label "group" for each group.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: diskv
    # With a password, log in as a user with +info:
    # basic_auth: {username: monitor, password_file: /etc/prometheus/diskv-password}
    # With TLS:
    # scheme: https
    # tls_config: {ca_file: /etc/prometheus/diskv-ca.pem}
    static_configs:
      - targets: ["db1:8379", "db2:8379", "db3:8379"] # the addresses of --http
        labels: {group: "1"}

  # The alerts take a job with "diskv-proxy" in its name for proxies. Leave it out if you run none.
  - job_name: diskv-proxy
    static_configs:
      - targets: ["app1:9379"] # the addresses of diskvd proxy --http

global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - ../alerts/numax.yml

scrape_configs:
  # The dashboard and the NumaxDown alert select this job name.
  - job_name: numax
    file_sd_configs:
      - files: [targets.yml]

contact_links:
- name: Two active Pods, or a vulnerability
  url: https://github.com/podlease/podlease/security/advisories/new
  about: Report these privately.
- name: No Pod is active, or an alert fires
  url: https://github.com/podlease/podlease/blob/main/docs/runbook.md
  about: The runbook has each alert and each message, with what to do.

name: Bug report
description: podlease does something other than its documentation says.
labels: [bug]
body:
- type: markdown
  attributes:
    value: >-
      If two Pods were active at once, or if you have found a vulnerability, report it privately:
      see SECURITY.md. Remove passwords and the values of Redis keys from everything that you paste.
- type: textarea
  id: happened
  attributes:
    label: What happened, and what did you expect?
    description: Say what your clients or your worker noticed, and for how long.
  validations: {required: true}
- type: textarea
  id: steps
  attributes:
    label: How can we repeat it?
    description: The steps, the Pod template with its `podlease.io/` annotations, and the chart values that you changed.
  validations: {required: true}
- type: textarea
  id: versions
  attributes:
    label: Versions
    description: The output of `podlease version` and `kubectl version`, your Redis version, your platform, and any service mesh.
    render: text
  validations: {required: true}
- type: textarea
  id: tool
  attributes:
    label: What does the tool say?
    description: The output of `podlease status WORKLOAD` and `podlease doctor`.
    render: text
- type: textarea
  id: logs
  attributes:
    label: Logs and events
    description: The output of `kubectl logs POD -c podlease` and `kubectl events --for pod/POD`, for the active Pod and one standby.
    render: text

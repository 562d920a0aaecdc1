name: Request
description: podlease does not fit your workload, or its documentation leaves a question open.
body:
- type: textarea
  id: goal
  attributes:
    label: What do you want to do?
    description: Describe the workload, and what must not happen to it.
  validations: {required: true}
- type: textarea
  id: obstacle
  attributes:
    label: What stops you?
    description: Name the page that you read. For a workload, paste the output of `podlease adopt`.
  validations: {required: true}

name: Something is missing
description: Something you need to do is impossible or too hard.
labels: [wish]
body:
  - type: textarea
    id: task
    attributes:
      label: What do you want to get done?
      description: The task and how you do it today, rather than the feature.
    validations:
      required: true
  - type: textarea
    id: others
    attributes:
      label: How do etcd or other operators do it?

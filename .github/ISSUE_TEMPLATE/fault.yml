name: Something is wrong
description: The server, a tool or the operator does not do what it says, or what etcd does.
labels: [fault]
body:
  - type: markdown
    attributes:
      value: Report vulnerabilities privately; see SECURITY.md.
  - type: textarea
    id: what
    attributes:
      label: What happens, and what should happen
      description: Include the exact error message. If etcd behaves differently, say how.
    validations:
      required: true
  - type: textarea
    id: how
    attributes:
      label: How to reproduce it
      description: Commands, or a manifest. A reproduction with `etcd-ts up` is ideal.
      render: shell
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `etcd-ts version`, and of `kubectl version` if relevant.
    validations:
      required: true
  - type: dropdown
    id: data
    attributes:
      label: Is data lost or in danger?
      options: ["no", "yes", "not sure"]
    validations:
      required: true
  - type: textarea
    id: logs
    attributes:
      label: Logs and status
      description: "`etcd-ts status`, `kubectl describe etcdcluster NAME`, the member's last log lines."
      render: text

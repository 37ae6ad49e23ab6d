name: Bug report
description: Strongroom does not behave as documented.
body:
  - type: markdown
    attributes:
      value: |
        **Issues are public. Never paste records, key names, encryption keys, passwords, or tokens,** and never attach a data directory, a backup, or a core dump.

        Report a vulnerability privately, as [SECURITY.md](../blob/main/SECURITY.md) describes.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: Use invented data. `strongroom dev` starts a temporary node.
  - type: textarea
    id: version
    attributes:
      label: Version and system
      description: The output of `strongroom version`, the operating system, the number of nodes, and the client library.
    validations:
      required: true
  - type: textarea
    id: diagnostics
    attributes:
      label: Diagnostics
      description: >-
        `strongroom node debug` writes [a report without records or keys](../blob/main/docs/operations/bug-report.md).
        Read it before you attach it. For a failed test, attach its log from `build/test-logs`.
  - type: checkboxes
    id: privacy
    attributes:
      label: Privacy
      options:
        - label: This report contains no real records, keys, or credentials, and describes no vulnerability.
          required: true

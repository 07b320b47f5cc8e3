version: 2
updates:
  # Many devDependencies are bundled into the program, and `node` is the image's Node.js, so none is
  # left out. An update of `node` also needs `npm run gen`.
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    versioning-strategy: increase
    # A hijacked release is usually withdrawn within days. Security updates do not wait.
    cooldown: { default-days: 7 }
    commit-message: { prefix: deps }
    # The tests run earlier releases on their own lmdb.
    ignore: [{ dependency-name: "lmdb-*" }]
    groups:
      aws: { patterns: ["@aws-sdk/*", "@smithy/*"] }
      azure: { patterns: ["@azure/*"] }
      google: { patterns: ["@google-cloud/*", google-auth-library] }
      opentelemetry: { patterns: ["@opentelemetry/*"] }
      compatible:
        update-types: [minor, patch]
        exclude-patterns: [lmdb, node]
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: ci }
    groups:
      actions: { patterns: ["*"] }
# The Go modules below test/ pin the programs that the tests compare with, and are not shipped.

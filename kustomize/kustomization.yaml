# Tells kustomize which fields of our resources name other objects: docs/guides/gitops.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configurations: [name-references.yaml]

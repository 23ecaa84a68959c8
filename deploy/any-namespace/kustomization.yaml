# Makes Kustomize's `namespace:` also change the namespaces of Secrets in the parameters of classes. See docs/guides/helm.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configurations: [fields.yaml]

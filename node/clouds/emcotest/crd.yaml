# The part of monitor's CRD that concerns CSRs. It drops their UID and lifetime.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: resourcebundlestates.k8splugin.io}
spec:
  group: k8splugin.io
  scope: Namespaced
  names: {kind: ResourceBundleState, plural: resourcebundlestates}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: {status: {}}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [selector]
              properties:
                selector: &any {type: object, x-kubernetes-preserve-unknown-fields: true}
            status:
              type: object
              required: [ready, resourceCount]
              properties:
                ready: {type: boolean}
                resourceCount: {type: integer, format: int32}
                csrStatuses:
                  type: array
                  items:
                    type: object
                    properties:
                      metadata:
                        type: object
                        properties: {name: {type: string}, labels: *any}
                      spec:
                        type: object
                        properties:
                          request: {type: string, format: byte}
                          signerName: {type: string}
                          usages: {type: array, items: {type: string}}
                      status: *any

# The example of the Job, with pruned keys. The nodes have no storage that several pods can share.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../pqbuild
patches:
  - target: {kind: Job, name: pq-build}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --leaves=1024}
      - {op: add, path: /spec/template/spec/containers/0/imagePullPolicy, value: Never}
      - {op: replace, path: /spec/template/spec/containers/0/resources/requests/memory, value: 64Mi}
      - {op: replace, path: /spec/template/spec/volumes/2, value: {name: work, emptyDir: {}}}
  - target: {kind: PersistentVolumeClaim, name: pq-build}
    patch: |
      $patch: delete
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: pq-build}

# oapi-codegen: the types of the API, for the server and for the client. Handlers are written by
# hand. scripts/source/generate names the output file.
package: wire
generate:
  models: true
compatibility:
  # KeyStateFree, not Free: two enumerations may share a word.
  always-prefix-enum-values: true
output-options:
  # Types that no operation mentions are generated too, such as those of the problems.
  skip-prune: true
  # ClusterID, not ClusterId.
  name-normalizer: ToCamelCaseWithInitialisms
  # An optional field is a plain one whose zero value is left out, not a pointer.
  prefer-skip-optional-pointer: true
  prefer-skip-optional-pointer-with-omitzero: true
  # Only browsers call these operations.
  exclude-tags: [page]
  overlay: {path: scripts/tools/codegen/overlay.yaml}

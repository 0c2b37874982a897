# Every operation has the header X-Keysteward-Forward, so each would get a Go type for its
# parameters that nothing uses.
overlay: 1.0.0
info: {title: Without the forwarding header, version: 1.0.0}
actions:
  - target: $.paths.*.parameters[?(@['$ref'] == '#/components/parameters/Forward')]
    remove: true
  - target: $.components.parameters.Forward
    remove: true

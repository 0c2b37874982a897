# For Traefik's Ingress in place of a Gateway. Give Helm this file after keysteward.yaml.
httpRoute: {enabled: false}
ingress:
  enabled: true
  className: traefik # EDIT: one of `kubectl get ingressclass`
  tlsSecret: public-tls
  traefik: true

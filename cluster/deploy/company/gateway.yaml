# A Gateway for docs/start/kubeconfigs.md. Change the lines that are marked EDIT.
# It has a namespace of its own, because some controllers start pods there, and none may run beside
# Keysteward's Secrets.
apiVersion: v1
kind: Namespace
metadata: {name: keysteward-gateway}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: keysteward, namespace: keysteward-gateway}
spec:
  gatewayClassName: traefik # EDIT: one of `kubectl get gatewayclass`
  listeners:
    - name: https
      protocol: HTTPS
      port: 443 # EDIT: Traefik needs the port of its entry point websecure, which is 8443 with its Helm chart
      tls:
        certificateRefs: [{name: public-tls}]
      allowedRoutes:
        namespaces:
          from: Selector
          selector:
            matchLabels: {kubernetes.io/metadata.name: keysteward}

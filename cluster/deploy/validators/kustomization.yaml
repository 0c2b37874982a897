# Pods that hold validator keys: kubectl apply -k cluster/deploy/validators
# For tests, a program runs instead of a validator: it decrypts the keystores and signs nothing. The
# folder lighthouse has a real validator. First copy the CA of Keysteward's API:
#
#   kubectl apply -f cluster/deploy/validators/base/namespace.yaml
#   kubectl -n keysteward get secret keysteward-api-tls -o 'jsonpath={.data.ca\.crt}' | base64 -d >ca.crt
#   kubectl -n validators create configmap keysteward-ca --from-file=ca.crt
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: validators
resources:
  - base
images:
  - name: keysteward
    newTag: dev

package client

import (
	"encoding/base64"
	"encoding/json"
	"strings"
)

// PodIdentity identifies the pod of a projected service-account token.
type PodIdentity struct{ Namespace, Pod, UID string }

// PodOfToken returns the pod to which a Kubernetes service-account token is bound. For any other
// token, ok is false. It does not verify the token, because the server does that.
func PodOfToken(token Token) (pod PodIdentity, ok bool) {
	parts := strings.Split(string(token), ".")
	if len(parts) != 3 {
		return pod, false
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		return pod, false
	}
	defer clear(payload)
	var claims struct {
		Kubernetes struct {
			Namespace string `json:"namespace"`
			Pod       struct {
				Name string `json:"name"`
				UID  string `json:"uid"`
			} `json:"pod"`
		} `json:"kubernetes.io"`
	}
	if json.Unmarshal(payload, &claims) != nil {
		return pod, false
	}
	k := claims.Kubernetes
	pod = PodIdentity{Namespace: k.Namespace, Pod: k.Pod.Name, UID: k.Pod.UID}
	return pod, CheckPod(pod.Namespace, pod.Pod) == nil && CheckPodUID(pod.UID) == nil
}

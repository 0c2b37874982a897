package kubeclient

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	everything "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
)

func examplePod() *core.Pod {
	return &core.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Name:            "p",
			Namespace:       "n",
			UID:             "u",
			ResourceVersion: "7",
			Labels:          map[string]string{"a": "b"},
		},
		Spec: core.PodSpec{NodeName: "node"},
		Status: core.PodStatus{
			Phase: core.PodFailed, ContainerStatuses: []core.ContainerStatus{
				{Name: "c", State: core.ContainerState{Terminated: &core.ContainerStateTerminated{ExitCode: 3}}},
			},
		},
	}
}

// podServer serves pods like an API server, in one encoding: a watch with a change, a bookmark and
// an error, a list, or one pod.
func podServer(t *testing.T, mediaType string) *rest.Config {
	t.Helper()
	info, found := runtime.SerializerInfoForMediaType(everything.Codecs.SupportedMediaTypes(), mediaType)
	require.True(t, found)
	encoder := everything.Codecs.EncoderForVersion(info.Serializer, core.SchemeGroupVersion)
	events := everything.Codecs.EncoderForVersion(info.StreamSerializer.Serializer, core.SchemeGroupVersion)
	pod := examplePod()
	bookmark := &core.Pod{
		ObjectMeta: metav1.ObjectMeta{
			ResourceVersion: "9",
			Annotations:     map[string]string{metav1.InitialEventsAnnotationKey: "true"},
		},
	}
	expired := &metav1.Status{
		Status:  metav1.StatusFailure,
		Reason:  metav1.StatusReasonExpired,
		Code:    http.StatusGone,
		Message: "too old",
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("watch") != "true" {
			w.Header().Set("Content-Type", mediaType)
			var response runtime.Object = pod
			if r.URL.Path == "/api/v1/pods" {
				response = &core.PodList{
					ListMeta: metav1.ListMeta{ResourceVersion: "8", Continue: "more"},
					Items:    []core.Pod{*pod},
				}
			}
			_ = encoder.Encode(response, w)
			return
		}
		w.Header().Set("Content-Type", mediaType+";stream=watch")
		frames := info.StreamSerializer.NewFrameWriter(w)
		for _, event := range []watch.Event{
			{Type: watch.Modified, Object: pod},
			{Type: watch.Bookmark, Object: bookmark},
			{Type: watch.Error, Object: expired},
		} {
			raw, err := runtime.Encode(encoder, event.Object)
			if err != nil {
				return
			}
			_ = events.Encode(&metav1.WatchEvent{
				Type:   string(event.Type),
				Object: runtime.RawExtension{Raw: raw},
			}, frames)
		}
	}))
	t.Cleanup(server.Close)
	return &rest.Config{Host: server.URL, ContentConfig: rest.ContentConfig{ContentType: mediaType}}
}

func seen(t *testing.T, from interface {
	Watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error)
},
) (events []watch.Event) {
	t.Helper()
	w, err := from.Watch(t.Context(), metav1.ListOptions{AllowWatchBookmarks: true})
	require.NoError(t, err)
	defer w.Stop()
	for event := range w.ResultChan() {
		events = append(events, event)
	}
	return events
}

func TestAnswersAreReadAsByClientGo(t *testing.T) {
	t.Parallel()
	for _, mediaType := range []string{runtime.ContentTypeJSON, runtime.ContentTypeProtobuf} {
		t.Run(mediaType, func(t *testing.T) {
			t.Parallel()
			config := podServer(t, mediaType)
			ours, err := NewCore(config, nil)
			require.NoError(t, err)
			theirs, err := kubernetes.NewForConfig(config)
			require.NoError(t, err)

			pod, err := ours.Pods("n").Get(t.Context(), "p", metav1.GetOptions{})
			require.NoError(t, err)
			require.Equal(t, examplePod().Status, pod.Status)
			samePod, err := theirs.CoreV1().Pods("n").Get(t.Context(), "p", metav1.GetOptions{})
			require.NoError(t, err)
			require.Equal(t, samePod, pod)

			list, err := ours.Pods("").List(t.Context(), metav1.ListOptions{})
			require.NoError(t, err)
			require.Len(t, list.Items, 1)
			sameList, err := theirs.CoreV1().Pods("").List(t.Context(), metav1.ListOptions{})
			require.NoError(t, err)
			require.Equal(t, sameList, list)

			events := seen(t, ours.Pods(""))
			require.Len(t, events, 3)
			require.Equal(t, watch.Error, events[2].Type)
			require.Equal(t, seen(t, theirs.CoreV1().Pods("")), events)
		})
	}
}

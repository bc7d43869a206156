// Times client-go's dynamic client with its default settings, without a rate limit:
//
//	dynamic-bench URL create|apply GROUP/VERSION/RESOURCE NAMESPACE   the objects of its input, one JSON document each
//	dynamic-bench URL list GROUP/VERSION/RESOURCE NAMESPACE
//
// The token is in KAJITORI_BENCH_TOKEN. Use only a temporary API server: its certificate is not verified.
// It prints the number of objects that it wrote or listed, and the seconds.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
)

const writers = 4

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// readObjects returns a closed channel that holds all objects of the input.
func readObjects() chan *unstructured.Unstructured {
	var read []*unstructured.Unstructured
	for decoder := json.NewDecoder(os.Stdin); decoder.More(); {
		object := &unstructured.Unstructured{}
		must(object, decoder.Decode(object))
		read = append(read, object)
	}
	objects := make(chan *unstructured.Unstructured, len(read))
	for _, object := range read {
		objects <- object
	}
	close(objects)
	return objects
}

func main() {
	url, verb, names, namespace := os.Args[1], os.Args[2], strings.Split(os.Args[3], "/"), os.Args[4]
	config := &rest.Config{Host: url, BearerToken: os.Getenv("KAJITORI_BENCH_TOKEN"), QPS: -1}
	config.Insecure = true
	resource := schema.GroupVersionResource{Group: names[0], Version: names[1], Resource: names[2]}
	client := dynamic.NewForConfigOrDie(config).Resource(resource).Namespace(namespace)
	ctx, objects := context.Background(), readObjects()
	count, began := len(objects), time.Now()
	if verb == "list" {
		count = len(must(client.List(ctx, metav1.ListOptions{})).Items)
	}
	var group sync.WaitGroup
	for range writers {
		group.Go(func() {
			for object := range objects {
				if verb == "create" {
					must(client.Create(ctx, object, metav1.CreateOptions{}))
				} else {
					must(client.Apply(ctx, object.GetName(), object, metav1.ApplyOptions{FieldManager: "bench", Force: true}))
				}
			}
		})
	}
	group.Wait()
	fmt.Printf("%d %f\n", count, time.Since(began).Seconds())
}

// Times client-go with its default settings, without a rate limit: client-go-bench URL[,URL...] PODS [MEDIA_TYPE].
// The creation of pods is spread over all URLs, which must be servers of one cluster.
// The token is in KAJITORI_BENCH_TOKEN. Use only a temporary API server: its certificate is not verified.
//
// It runs one workload for each line of its input, and prints the name, the count, the seconds and its CPU seconds.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

const applications, writers = 100, 16

// The most objects that are read or updated one by one.
const sampleMax = 3000

var (
	ctx   = context.Background()
	turns = bufio.NewScanner(os.Stdin)
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func expectCount(actual, expected int) {
	if actual != expected {
		panic(fmt.Sprintf("got %d pods instead of %d", actual, expected))
	}
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

func inParallel(count, workers int, work func(int)) {
	var next atomic.Int64
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			for i := int(next.Add(1)); i <= count; i = int(next.Add(1)) {
				work(i - 1)
			}
		})
	}
	group.Wait()
}

func measure(name string, count, workers int, work func(int)) {
	if !turns.Scan() {
		os.Exit(0)
	}
	cpu, began := cpuSeconds(), time.Now()
	inParallel(count, workers, work)
	fmt.Printf("%s\t%d\t%f\t%f\n", name, count, time.Since(began).Seconds(), cpuSeconds()-cpu)
}

func container(name string, i int) v1.Container {
	id := strconv.Itoa(i)
	podName := &v1.EnvVarSource{FieldRef: &v1.ObjectFieldSelector{FieldPath: "metadata.name"}}
	cpu := resource.NewMilliQuantity(int64(10+i%90), resource.DecimalSI)
	ready := &v1.HTTPGetAction{Path: "/ready", Port: intstr.FromString(name)}
	return v1.Container{
		Name:           name,
		Image:          "example.org/" + name + ":" + id,
		Args:           []string{"--id", id},
		Env:            []v1.EnvVar{{Name: "A", Value: id}, {Name: "B", Value: "b"}, {Name: "P", ValueFrom: podName}},
		Ports:          []v1.ContainerPort{{Name: name, ContainerPort: int32(8000 + len(name))}},
		Resources:      v1.ResourceRequirements{Requests: v1.ResourceList{"cpu": *cpu, "memory": resource.MustParse("64Mi")}},
		ReadinessProbe: &v1.Probe{ProbeHandler: v1.ProbeHandler{HTTPGet: ready}},
		VolumeMounts:   []v1.VolumeMount{{Name: "c", MountPath: "/c"}},
	}
}

func podSpec(i int) v1.PodSpec {
	settings := &v1.ConfigMapVolumeSource{LocalObjectReference: v1.LocalObjectReference{Name: fmt.Sprint("c", i)}}
	return v1.PodSpec{
		AutomountServiceAccountToken: new(false),
		Containers:                   []v1.Container{container("app", i), container("proxy", i)},
		Volumes:                      []v1.Volume{{Name: "c", VolumeSource: v1.VolumeSource{ConfigMap: settings}}},
	}
}

func metadata(i int) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: fmt.Sprint("o", i), Labels: map[string]string{"app": fmt.Sprint("a", i%applications)}}
}

func measureDeployments(client appsclient.DeploymentInterface, count int) {
	created := make([]*appsv1.Deployment, count)
	measure("create a Deployment", count, writers, func(i int) {
		labels := metadata(i).Labels
		spec := appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: podSpec(i)},
		}
		created[i] = must(client.Create(ctx, &appsv1.Deployment{ObjectMeta: metadata(i), Spec: spec}, metav1.CreateOptions{}))
	})
	measure("update a Deployment", count, writers, func(i int) {
		created[i].Spec.Template.Spec.Containers[0].Image += "x"
		must(client.Update(ctx, created[i], metav1.UpdateOptions{}))
	})
}

func syncInformer(client coreclient.PodInterface, count int) {
	source := &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			return client.List(ctx, options)
		},
		WatchFuncWithContext: client.Watch,
	}
	informer := cache.NewSharedIndexInformer(source, &v1.Pod{}, 0, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
	stop := make(chan struct{})
	defer close(stop)
	go informer.Run(stop)
	for !informer.HasSynced() {
		time.Sleep(5 * time.Millisecond)
	}
	expectCount(len(informer.GetStore().List()), count)
}

func main() {
	count := must(strconv.Atoi(os.Args[2]))
	config := &rest.Config{BearerToken: os.Getenv("KAJITORI_BENCH_TOKEN"), QPS: -1, WarningHandler: rest.NoWarnings{}}
	config.Insecure = true
	if len(os.Args) > 3 {
		config.ContentType, config.AcceptContentTypes = os.Args[3], os.Args[3]
	}
	// A new namespace, so that the program can run again on the same servers.
	namespace := fmt.Sprint("bench-", os.Getpid())
	var core *coreclient.CoreV1Client
	var clients []coreclient.PodInterface
	for _, config.Host = range strings.Split(os.Args[1], ",") {
		core = coreclient.NewForConfigOrDie(config)
		clients = append(clients, core.Pods(namespace))
	}
	must(core.Namespaces().Create(ctx, &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}, metav1.CreateOptions{}))
	account := &v1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default"}}
	must(core.ServiceAccounts(namespace).Create(ctx, account, metav1.CreateOptions{}))
	client, sample := clients[0], min(count, sampleMax)
	pods := make([]*v1.Pod, sample)
	get := func(i int) { must(client.Get(ctx, pods[i].Name, metav1.GetOptions{})) }
	listAll := func(int) { expectCount(len(must(client.List(ctx, metav1.ListOptions{})).Items), count) }
	startInformer := func(int) { syncInformer(client, count) }
	listByLabel := func(i int) {
		options := metav1.ListOptions{LabelSelector: "app=" + metadata(i).Labels["app"]}
		expectCount(len(must(client.List(ctx, options)).Items), count/applications)
	}

	measure("create a pod", count, writers*len(clients), func(i int) {
		pod := must(clients[i%len(clients)].Create(ctx, &v1.Pod{ObjectMeta: metadata(i), Spec: podSpec(i)}, metav1.CreateOptions{}))
		if i < sample {
			pods[i] = pod
		}
	})
	measure("get a pod", sample, writers, get)
	// No client has listed pods before. Each of 20 labels is listed twice.
	measure("list by label, as the kind's first reader", 40, 4, func(i int) { listByLabel(i % 20) })
	measure("list by label, after the kind has been listed", 80, 4, func(i int) { listByLabel(20 + i%40) })
	measure("list all pods, first time", 1, 1, listAll)
	measure("list all pods", 3, 1, listAll)
	// The first informer then meets revisions that no client has read.
	measure("update a pod's status", sample, writers, func(i int) {
		pods[i].Status.Conditions = []v1.PodCondition{{Type: "example.org/gate", Status: "True", LastTransitionTime: metav1.Now()}}
		must(client.UpdateStatus(ctx, pods[i], metav1.UpdateOptions{}))
	})
	measure("start an informer, first time", 1, 1, startInformer)
	measure("start an informer", 3, 1, startInformer)
	measureDeployments(appsclient.NewForConfigOrDie(config).Deployments(namespace), sample/3)
	measure("a burst of 100 gets", 20, 1, func(int) { inParallel(100, 100, get) })
	turns.Scan()
}

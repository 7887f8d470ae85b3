// Decodes manifests strictly into the types of the Kubernetes API, and checks their pods against the
// "restricted" Pod Security Standard. It prints one line for each object, and stops with exit code 1
// at the first one that fails.
//
// Usage: decode FILE...
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	disruption "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/json"
	"k8s.io/apimachinery/pkg/util/yaml"
	security "k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"
)

func strictDecoder() (runtime.Decoder, error) {
	scheme := runtime.NewScheme()
	groups := runtime.NewSchemeBuilder(
		apps.AddToScheme, batch.AddToScheme, core.AddToScheme, disruption.AddToScheme)
	options := json.SerializerOptions{Yaml: true, Strict: true}
	decoder := json.NewSerializerWithOptions(json.DefaultMetaFactory, scheme, scheme, options)
	return decoder, groups.AddToScheme(scheme)
}

func checkPodSecurity(object runtime.Object) error {
	var pod *core.PodTemplateSpec
	switch typed := object.(type) {
	case *apps.StatefulSet:
		pod = &typed.Spec.Template
	case *batch.Job:
		pod = &typed.Spec.Template
	case *batch.CronJob:
		pod = &typed.Spec.JobTemplate.Spec.Template
	default:
		return nil
	}
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	if err != nil {
		return err
	}
	level := security.LevelVersion{Level: security.LevelRestricted, Version: security.LatestVersion()}
	result := policy.AggregateCheckResults(evaluator.EvaluatePod(level, &pod.ObjectMeta, &pod.Spec))
	if !result.Allowed {
		return errors.New(result.ForbiddenDetail())
	}
	return nil
}

func checkFile(path string) error {
	decoder, err := strictDecoder()
	if err != nil {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	documents := yaml.NewYAMLReader(bufio.NewReader(file))
	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		object, kind, err := decoder.Decode(document, nil, nil)
		if err != nil {
			return err
		}
		if err := checkPodSecurity(object); err != nil {
			return err
		}
		fmt.Println(kind.Kind)
	}
}

func main() {
	for _, path := range os.Args[1:] {
		if err := checkFile(path); err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", path, err)
			os.Exit(1)
		}
	}
}

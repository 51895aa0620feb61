// A minimal OpenTelemetry Collector for tests: the Collector's OTLP receiver, and an exporter that prints each span as a line
// of JSON. Its argument is the address to listen on.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"sync"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
)

// printing keeps the lines of concurrent exports apart.
var printing sync.Mutex

func printSpans(_ context.Context, traces ptrace.Traces) error {
	printing.Lock()
	defer printing.Unlock()
	for _, resource := range traces.ResourceSpans().All() {
		for _, scope := range resource.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				links := []string{}
				for _, link := range span.Links().All() {
					links = append(links, link.SpanID().String())
				}
				err := json.NewEncoder(os.Stdout).Encode(map[string]any{
					"trace":      span.TraceID().String(),
					"id":         span.SpanID().String(),
					"parent":     span.ParentSpanID().String(),
					"name":       span.Name(),
					"kind":       span.Kind().String(),
					"failed":     span.Status().Code() == ptrace.StatusCodeError,
					"links":      links,
					"attributes": span.Attributes().AsRaw(),
					"resource":   resource.Resource().Attributes().AsRaw(),
				})
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func start(address string) error {
	server := map[string]any{"endpoint": address}
	factory := otlpreceiver.NewFactory()
	config := factory.CreateDefaultConfig()
	if err := confmap.NewFromStringMap(map[string]any{"protocols": map[string]any{"http": server}}).Unmarshal(config); err != nil {
		return err
	}
	printer, err := consumer.NewTraces(printSpans)
	if err != nil {
		return err
	}
	settings := receiver.Settings{ID: component.NewID(factory.Type()), TelemetrySettings: componenttest.NewNopTelemetrySettings()}
	otlp, err := factory.CreateTraces(context.Background(), settings, config, printer)
	if err != nil {
		return err
	}
	return otlp.Start(context.Background(), componenttest.NewNopHost())
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: collector ADDRESS")
	}
	if err := start(os.Args[1]); err != nil {
		log.Fatal(err)
	}
	select {}
}

"""Calls a URL within a span of OpenTelemetry's SDK, or decodes a batch of OTLP. Prints JSON."""
import json
import sys
import urllib.request


def call(url):
    from opentelemetry import propagate
    from opentelemetry.sdk.trace import TracerProvider

    with TracerProvider().get_tracer("test").start_as_current_span("checkout") as span:
        headers = {}
        propagate.inject(headers)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        echoed = json.load(opener.open(urllib.request.Request(url, headers=headers)))
    return {"client": ids_of(span), "service": ids_of(parent_in(echoed["headers"]))}


def parent_in(headers):
    from opentelemetry import propagate, trace

    return trace.get_current_span(propagate.extract(headers))


def ids_of(span):
    context = span.get_span_context()
    return {"trace": f"{context.trace_id:032x}", "span": f"{context.span_id:016x}"}


def decode(text):
    from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

    body = bytes.fromhex(text)
    batch = ExportTraceServiceRequest.FromString(body)
    batch.DiscardUnknownFields()
    assert batch.ByteSize() == len(body), "the batch has unknown fields"
    [resource_spans] = batch.resource_spans
    [scope_spans] = resource_spans.scope_spans
    return [
        {
            "trace": span.trace_id.hex(),
            "span": span.span_id.hex(),
            "parent": span.parent_span_id.hex(),
            "kind": span.SpanKind.Name(span.kind),
            "name": span.name,
            **values_of(resource_spans.resource.attributes),
            **values_of(span.attributes),
        }
        for span in scope_spans.spans
    ]


def values_of(attributes):
    return {one.key: getattr(one.value, one.value.WhichOneof("value")) for one in attributes}


print(json.dumps({"call": call, "decode": decode}[sys.argv[1]](sys.argv[2])))

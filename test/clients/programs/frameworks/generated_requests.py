"""Compares the valid and invalid requests that schemathesis generates from a service's document.

Arguments: the base URLs of the service and the gateway, the path of the document, a seed, and the number of random
requests for each operation and mode. The systematic requests of schemathesis' coverage phase are added to those.
"""
import contextlib
import sys
import tempfile

import hypothesis
import schemathesis
import yaml
from comparison import compare, session
from hypothesis.configuration import set_hypothesis_home_dir
from schemathesis import GenerationMode
from schemathesis.core.parameters import ParameterLocation

service, gateway, document_path, seed, count = sys.argv[1:]


def copy_discriminators(node, schemas):
    """Copies a parent's discriminator to the union of its subclasses, since schemathesis finds no valid body otherwise.

    The gateway gets the document unedited.
    """
    if isinstance(node, dict) and "$ref" in node.get("oneOf", [{}])[0]:
        for parent in resolve(node["oneOf"][0], schemas).get("allOf", [])[:1]:
            node["discriminator"] = resolve(parent, schemas)["discriminator"]
    if isinstance(node, (dict, list)):
        for child in node.values() if isinstance(node, dict) else node:
            copy_discriminators(child, schemas)


def resolve(reference, schemas):
    return schemas[reference["$ref"].split("/")[-1]]


def send(case):
    arguments = case.as_transport_kwargs(base_url=service)
    arguments["url"] = arguments["url"].removeprefix(service)
    body = case.meta.components.get(ParameterLocation.BODY)
    has_invalid_json = case.media_type == "application/json" and body is not None and body.mode.is_negative
    facts = {
        "operation": case.operation.label,
        "isValid": case.meta.generation.mode.is_positive,
        "jsonDefect": (case.meta.phase.data.description or "unknown") if has_invalid_json else None,
    }
    compare(arguments, service, gateway, **facts)


def send_random(operation, mode):
    @hypothesis.seed(int(seed))
    @hypothesis.settings(
        max_examples=int(count),
        database=None,
        deadline=None,
        phases=[hypothesis.Phase.generate],
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    @hypothesis.given(operation.as_strategy(generation_mode=mode))
    def run(case):
        send(case)

    run()


with tempfile.TemporaryDirectory() as home:
    set_hypothesis_home_dir(home)
    document = yaml.safe_load(session.get(service + document_path).text)
    copy_discriminators(document, document["components"]["schemas"])
    schema = schemathesis.openapi.from_dict(document)
    for result in schema.get_all_operations():
        operation = result.ok()
        config = schema.config.generation_for(operation=operation, phase="coverage")
        modes = list(GenerationMode)
        for case in schema.iter_coverage_cases(operation, generation_modes=modes, generation_config=config):
            send(case)
        send_random(operation, GenerationMode.POSITIVE)
        # No request is invalid if an operation takes any string.
        with contextlib.suppress(hypothesis.errors.Unsatisfiable):
            send_random(operation, GenerationMode.NEGATIVE)

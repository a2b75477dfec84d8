"""Makes one kind of call with an SDK at its default settings, several at a time, and prints the results in JSON.

Arguments: the kind and the number of calls. The SDKs take their addresses and keys from the environment.
"""
import json
import sys
from concurrent.futures import ThreadPoolExecutor

import anthropic
import openai

question = "What is the capital of France?"
messages = [{"role": "user", "content": question}]
schema = {"type": "object", "properties": {"country": {"type": "string"}}, "required": ["country"]}
chat, claude = openai.OpenAI(), anthropic.Anthropic()


def chat_whole(**options):
    answer = chat.chat.completions.create(**{"model": "small", "messages": messages, **options})
    return answer.choices[0].message.content, answer.usage.total_tokens


def chat_stream(**options):
    chunks = list(chat.chat.completions.create(model="small", messages=messages, stream=True, **options))
    tokens = chunks.pop().usage.total_tokens if options else None
    return "".join(chunk.choices[0].delta.content or "" for chunk in chunks), tokens


def chat_tools():
    call = {"id": "1", "type": "function", "function": {"name": "capital", "arguments": '{"country": "France"}'}}
    turns = [
        {"role": "assistant", "content": None, "tool_calls": [call]},
        {"role": "tool", "tool_call_id": "1", "content": "Paris"},
    ]
    tools = [{"type": "function", "function": {"name": "capital", "parameters": schema}}]
    return chat_whole(messages=messages + turns, tools=tools)


def responses():
    answer = chat.responses.create(model="small", input=question)
    return answer.output_text, answer.usage.total_tokens


def message_result(answer):
    usage = answer.usage
    cached = (usage.cache_read_input_tokens or 0) + (usage.cache_creation_input_tokens or 0)
    return "".join(getattr(block, "text", "") for block in answer.content), usage.input_tokens + cached + usage.output_tokens


def message_whole(**options):
    return message_result(claude.messages.create(**{"model": "small", "max_tokens": 4096, "messages": messages, **options}))


def message_stream():
    with claude.messages.stream(model="small", max_tokens=4096, messages=messages) as stream:
        return message_result(stream.get_final_message())


def message_tools():
    call = {"type": "tool_use", "id": "1", "name": "capital", "input": {"country": "France"}}
    turns = [
        {"role": "assistant", "content": [call]},
        {"role": "user", "content": [{"type": "tool_result", "tool_use_id": "1", "content": "Paris"}]},
    ]
    return message_whole(messages=messages + turns, tools=[{"name": "capital", "input_schema": schema}])


def refusal(**options):
    try:
        return chat_whole(**options)
    except openai.APIStatusError as error:
        return f"{error.code}: {error.body['message']}", 0


kinds = {
    "chat": chat_whole,
    "chat stream": chat_stream,
    "chat stream with usage": lambda: chat_stream(stream_options={"include_usage": True}),
    "chat with tools": chat_tools,
    "responses": responses,
    "messages": message_whole,
    "messages stream": message_stream,
    "messages with tools": message_tools,
    "models": lambda: (chat.models.list().data[0].id, 0),
    "count_tokens": lambda: (str(claude.messages.count_tokens(model="small", messages=messages).input_tokens), 0),
    "too long": lambda: refusal(max_tokens=200_000),
    "wrong key": lambda: refusal(extra_headers={"Authorization": "Bearer wrong"}),
}

with ThreadPoolExecutor(10) as pool:
    results = pool.map(lambda _: kinds[sys.argv[1]](), range(int(sys.argv[2])))
    print(json.dumps([{"text": text, "tokens": tokens} for text, tokens in results]))

"""Calls all 23 actions of SQS with boto3, and checks the results.

Usage: actions.py json|query. The environment names the endpoint and the access key.
"""

import json
import sys

import boto3
import botocore.session
from botocore.exceptions import ClientError

protocol = sys.argv[1]
session = botocore.session.get_session()


def use_query(model):
    """Turns botocore's model into that of versions before 1.31.81, which used the Query protocol."""
    model["metadata"].update(protocol="query", protocols=["query"])
    model["metadata"].pop("awsQueryCompatible", None)
    shapes = model["shapes"]
    items = {
        "Actions": "ActionName",
        "Failed": "BatchResultErrorEntry",
        "queueUrls": "QueueUrl",
        "Results": "ListMessageMoveTasksResultEntry",
        "tags": "Tag",
    }
    for name, operation in model["operations"].items():
        if "output" in operation:
            operation["output"]["resultWrapper"] = f"{name}Result"
    for shape in shapes.values():
        for name, member in shape.get("members", {}).items():
            target = shapes[member["shape"]]
            if target["type"] not in ("list", "map"):
                continue
            item = items.get(name, name.removesuffix("s"))
            if name in ("Entries", "Successful"):
                item = target["member"]["shape"]
            target["flattened"] = True
            if target["type"] == "list":
                target["member"]["locationName"] = item
            else:
                member["locationName"] = item
                target["key"]["locationName"] = "Key" if item == "Tag" else "Name"
                target["value"]["locationName"] = "Value"


if protocol == "query":
    use_query(session.get_service_data("sqs"))
sqs = boto3.Session(botocore_session=session).client("sqs")
called = set()


def note(model, http_response, **_):
    assert http_response.content.startswith(b"<" if protocol == "query" else b"{")
    called.add(model.name)


sqs.meta.events.register("after-call.sqs", note)


def attribute(url, name):
    return sqs.get_queue_attributes(QueueUrl=url, AttributeNames=[name])["Attributes"][name]


def receive(url, **more):
    reply = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=20, **more)
    return reply["Messages"]


def entries(messages, **more):
    return [dict(Id=m["MessageId"], ReceiptHandle=m["ReceiptHandle"], **more) for m in messages]


# Queues and their settings.
dead = sqs.create_queue(QueueName=f"{protocol}-dead")["QueueUrl"]
dead_arn = attribute(dead, "QueueArn")
redrive = json.dumps({"deadLetterTargetArn": dead_arn, "maxReceiveCount": 1})
work = sqs.create_queue(QueueName=f"{protocol}-work", tags={"a": "1"})["QueueUrl"]
sqs.set_queue_attributes(QueueUrl=work, Attributes={"RedrivePolicy": redrive})
assert sqs.get_queue_url(QueueName=f"{protocol}-work")["QueueUrl"] == work
pages = sqs.get_paginator("list_queues").paginate(
    QueueNamePrefix=protocol, PaginationConfig={"PageSize": 1}
)
assert [page["QueueUrls"] for page in pages] == [[dead], [work]]
assert sqs.list_dead_letter_source_queues(QueueUrl=dead)["queueUrls"] == [work]
sqs.tag_queue(QueueUrl=work, Tags={"b": "<&>", "c": ""})
sqs.untag_queue(QueueUrl=work, TagKeys=["a"])
assert sqs.list_queue_tags(QueueUrl=work)["Tags"] == {"b": "<&>", "c": ""}
sqs.add_permission(QueueUrl=work, Label="l", AWSAccountIds=["1" * 12], Actions=["SendMessage"])
assert json.loads(attribute(work, "Policy"))["Statement"][0]["Sid"] == "l"
sqs.remove_permission(QueueUrl=work, Label="l")

# One message with attributes.
body = ' é😀 <a href="x">&amp;+%20\r\n\t'
attributes = {
    "bytes": {"DataType": "Binary", "BinaryValue": b"\0\xff"},
    "text": {"DataType": "String.x", "StringValue": body},
}
sent = sqs.send_message(QueueUrl=work, MessageBody=body, MessageAttributes=attributes)
[message] = receive(work, MessageAttributeNames=["All"], AttributeNames=["All"])
assert (message["Body"], message["MessageAttributes"]) == (body, attributes), message
assert message["MD5OfMessageAttributes"] == sent["MD5OfMessageAttributes"]
assert message["Attributes"]["ApproximateReceiveCount"] == "1"
handle = message["ReceiptHandle"]
sqs.change_message_visibility(QueueUrl=work, ReceiptHandle=handle, VisibilityTimeout=600)
sqs.delete_message(QueueUrl=work, ReceiptHandle=handle)

# Batches. Two of three messages become dead letters.
batch = [{"Id": f"{n}", "MessageBody": f"m{n}"} for n in range(3)]
batch.append({"Id": "late", "MessageBody": "x", "DelaySeconds": 901})
sent = sqs.send_message_batch(QueueUrl=work, Entries=batch)
assert [one["Id"] for one in sent["Successful"]] == ["0", "1", "2"]
assert [(one["Id"], one["SenderFault"]) for one in sent["Failed"]] == [("late", True)]
messages = receive(work)
assert len(sqs.delete_message_batch(QueueUrl=work, Entries=entries(messages[:1]))["Successful"]) == 1
again = entries(messages[1:], VisibilityTimeout=0)
assert len(sqs.change_message_visibility_batch(QueueUrl=work, Entries=again)["Successful"]) == 2
assert "Messages" not in sqs.receive_message(QueueUrl=work, MaxNumberOfMessages=10)
assert attribute(dead, "ApproximateNumberOfMessages") == "2"

# Move tasks.
task = sqs.start_message_move_task(SourceArn=dead_arn)["TaskHandle"]
assert receive(work)[0]["Body"] == "m1"
[listed] = sqs.list_message_move_tasks(SourceArn=dead_arn)["Results"]
assert (listed["Status"], listed["ApproximateNumberOfMessagesMoved"]) == ("COMPLETED", 2), listed
try:
    sqs.cancel_message_move_task(TaskHandle=task)
    raise AssertionError("a completed task was cancelled")
except ClientError as error:
    assert error.response["Error"]["Code"] == "ResourceNotFoundException"

sqs.purge_queue(QueueUrl=work)
assert attribute(work, "ApproximateNumberOfMessagesNotVisible") == "0"
sqs.delete_queue(QueueUrl=work)
try:
    sqs.purge_queue(QueueUrl=work)
    raise AssertionError("the deleted queue exists")
except ClientError as error:
    assert error.response["Error"]["Code"] == "AWS.SimpleQueueService.NonExistentQueue"
    assert protocol == "query" or isinstance(error, sqs.exceptions.QueueDoesNotExist)

assert called == set(sqs.meta.service_model.operation_names)
print(len(called), "actions")

"""Stores objects with boto3 and reads them back. Arguments: the endpoint, the bucket, the secret, and sizes."""
import io
import os
import sys

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

endpoint, bucket, secret, *sizes = sys.argv[1:]
config = Config(retries={"total_max_attempts": 1}, s3={"addressing_style": "path"}, proxies={})
s3 = boto3.client(
    "s3", "us-east-1", endpoint_url=endpoint, aws_access_key_id="test", aws_secret_access_key=secret, config=config
)
expectations = set()
s3.meta.events.register("before-send.s3", lambda request, **_: expectations.add(request.headers.get("Expect")))

for size in sizes:
    data = os.urandom(int(size))
    try:
        s3.upload_fileobj(io.BytesIO(data), bucket, size)
        print("equal" if s3.get_object(Bucket=bucket, Key=size)["Body"].read() == data else "different")
    except ClientError as error:
        print(error.response["Error"]["Code"])

assert b"100-continue" in expectations

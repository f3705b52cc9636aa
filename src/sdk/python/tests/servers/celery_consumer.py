"""Celery's worker in the matrix of consumers. As a program, it sends a task for each text of the list on its input."""

import json
import os
import sys
from datetime import timedelta
from urllib.error import HTTPError
from urllib.request import urlopen

from celery import Celery
from kombu import Exchange, Queue

import hapax
from hapax.celery import idempotent_task

NAME = os.environ["QUEUE"]
app = Celery("consumer", broker="amqp://" + os.environ["RABBITMQ"])
app.conf.task_default_queue = NAME
app.conf.task_queues = [Queue(NAME, Exchange(NAME), NAME, queue_arguments={"x-queue-type": os.environ["QUEUE_TYPE"]})]
app.conf.worker_enable_remote_control = False


def ask_bank(path, body, nothing_happened):
    try:
        with urlopen(os.environ["BANK"] + path, body, timeout=30) as response:
            return json.load(response)
    except HTTPError as error:
        raise (hapax.NothingHappened() if error.code == nothing_happened else error) from None


@app.task(name="charge", max_retries=0)
@idempotent_task("payments.charge", key=lambda text: json.loads(text)["order"], poll_interval=timedelta(seconds=0.5),
                 client=hapax.Client(timeout=float(os.environ.get("TIMEOUT_S", "10"))),
                 recover=lambda text, doubt: ask_bank(f"/charges/{doubt.key}", None, 404),
                 recover_after=timedelta(milliseconds=int(os.environ["RECOVER_AFTER_MS"])))
def charge(text):
    return ask_bank("/charges", text.encode(), 429)


if __name__ == "__main__":
    with app.connection_for_write(transport_options={"confirm_publish": True}) as connection:
        for text in json.load(sys.stdin):
            charge.apply_async([text], connection=connection)

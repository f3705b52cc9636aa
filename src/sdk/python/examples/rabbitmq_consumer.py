"""Charges each payment of the queue `payments` once."""

import json
import logging
import os
import time
from datetime import datetime, timedelta, timezone
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import urlopen

import pika

import hapax

BANK = os.environ.get("BANK", "http://127.0.0.1:9000")
RECOVER_AFTER = timedelta(milliseconds=int(os.environ.get("RECOVER_AFTER_MS", "900000")))
FAILURES_MAX = int(os.environ.get("FAILURES_MAX", "300"))
FOR_A_PERSON = ("mismatch", "spent", "too_old", "error")  # If these kept coming, they would run when their keys have expired.
PARKED = "payments.parked"
REVIEW = "payments.parked-for-review"
QUEUED_AT = "hapax-queued-at-ms"
STARTED_AT_MS = int(os.environ.get("STARTED_AT_MS", "0"))  # For a backlog that no consumer has paid yet.
client = hapax.Client()


def ask_bank(path, body, meanings):
    try:
        with urlopen(BANK + path, body, timeout=30) as response:
            return json.load(response)
    except HTTPError as error:
        raise meanings.get(error.code, error) from None


def queued_at_ms(properties):
    """The earliest time of a message. If that is older than the memory, its key may have run and expired."""
    headers = properties.headers or {}
    times = [headers.get(QUEUED_AT), headers.get("timestamp_in_ms"), properties.timestamp and properties.timestamp * 1000]
    return min([int(time.time() * 1000), *(int(it) for it in times if it and str(it).isdecimal())])


def pay(body, queued_ms):
    payment = json.loads(body)
    client.execute(
        "payments.charge", payment["order"], payment,
        lambda run: ask_bank("/charges", body, {402: hapax.Reject("declined"), 429: hapax.NothingHappened("the bank is busy")}),
        recover=lambda doubt: ask_bank("/charges/" + quote(doubt.key, safe=""), None, {404: hapax.NothingHappened("not found")}),
        recover_after=RECOVER_AFTER, wait_ms=1000,
        queued_at=datetime.fromtimestamp(max(queued_ms, STARTED_AT_MS) / 1000, timezone.utc),
    )


def settle(body, queued_ms, pause):
    """Tries until the payment is done or refused for good. Otherwise returns the queue to park it in."""
    failures = doubts = 0
    while failures < FAILURES_MAX and doubts < 5:  # After an outage, the outcome of a doubt may be on its way.
        try:
            pay(body, queued_ms)
            return None
        except hapax.HapaxError as error:
            if error.reply == "rejected" or (error.reply == "spent" and error.answer.get("outcome") in ("success", "rejected")):
                return None
            logging.warning("not paid: %s", error)
            if error.reply in FOR_A_PERSON:
                return REVIEW
            if error.reply in ("invalid", "too_large"):
                return PARKED
            doubts += error.reply == "in_doubt"
            failures += error.reply == "try_again"  # Time lifts the others.
        except Exception:
            logging.exception("not paid")
            failures += 1
        pause(1)
    return PARKED


def consume(connection):
    channel = connection.channel()
    for queue in (PARKED, REVIEW):
        channel.queue_declare(queue, durable=True, arguments={"x-queue-type": "quorum"})
    channel.confirm_delivery()  # A publish now raises unless the broker confirms it.
    channel.basic_qos(prefetch_count=20)
    for delivery, properties, body in channel.consume("payments"):
        queued_ms = queued_at_ms(properties)
        if queue := settle(body, queued_ms, connection.sleep):  # That pause sends heartbeats.
            properties.delivery_mode = pika.DeliveryMode.Persistent.value
            properties.headers = {**(properties.headers or {}), QUEUED_AT: str(queued_ms)}
            properties.expiration = properties.user_id = None
            channel.basic_publish("", queue, body, properties, mandatory=True)
        channel.basic_ack(delivery.delivery_tag)


while True:
    try:
        with pika.BlockingConnection(pika.URLParameters("amqp://" + os.environ.get("RABBITMQ", "127.0.0.1:5672"))) as connection:
            consume(connection)
    except pika.exceptions.AMQPError:
        logging.exception("connecting again; what was not acknowledged comes again")
    time.sleep(1)

"""Charges each payment of the queue `payments` once."""

import json
import logging
import os
import time
from datetime import UTC, datetime, timedelta
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import urlopen

import pika

import hapax

BANK = os.environ.get("BANK", "http://127.0.0.1:9000")
RECOVER_AFTER = timedelta(milliseconds=int(os.environ.get("RECOVER_AFTER_MS", "900000")))
FAILURES_MAX = int(os.environ.get("FAILURES_MAX", "300"))
#: These will never work, or would run when their keys have expired if they kept coming.
FOR_A_PERSON = ("invalid", "too_large", "mismatch", "spent", "too_old", "error")
QUEUE = os.environ.get("QUEUE", "payments")
PARKED = QUEUE + ".parked"
REVIEW = QUEUE + ".parked-for-review"
RETURNS = "x-delivery-count"
RETURNS_MAX = 2  # A quorum queue drops a message at its 21st return, and each restart returns all that are prefetched.
QUEUED_AT = "hapax-queued-at-ms"
STARTED_AT_MS = int(os.environ.get("STARTED_AT_MS", "0"))  # For a backlog that no consumer has paid yet.
client = hapax.Client(timeout=float(os.environ.get("TIMEOUT_S", "10")))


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
    try:
        payment = json.loads(body)
        key = payment["order"].encode()
    except (ValueError, LookupError, TypeError, AttributeError) as error:
        raise hapax.HapaxError({"reply": "invalid", "detail": f"it is no payment: {error!r}"}) from None
    client.execute(
        "payments.charge", key, payment,
        lambda run: ask_bank("/charges", body, {402: hapax.Reject("declined"), 429: hapax.NothingHappened("the bank is busy")}),
        recover=lambda doubt: ask_bank("/charges/" + quote(doubt.key, safe=""), None, {404: hapax.NothingHappened("not found")}),
        recover_after=RECOVER_AFTER, wait_ms=1000,
        queued_at=datetime.fromtimestamp(max(queued_ms, STARTED_AT_MS) / 1000, UTC),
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
            doubts += error.reply == "in_doubt"
            failures += error.reply == "try_again"  # Time lifts the others.
        except Exception:
            logging.exception("not paid")
            failures += 1
        pause(1)
    return PARKED


def declare(connection, queue):
    """Each look at a parked message returns it, so its queue must have no delivery limit."""
    try:
        with connection.channel() as channel:
            channel.queue_declare(queue, durable=True, arguments={"x-queue-type": "quorum", "x-delivery-limit": 2**31 - 1})
    except pika.exceptions.ChannelClosedByBroker as refusal:
        raise SystemExit(f"{queue} may drop messages: move them to {QUEUE}, and delete it ({refusal.reply_text})") from None


def consume(connection):
    declare(connection, PARKED)
    declare(connection, REVIEW)
    channel = connection.channel()
    channel.confirm_delivery()  # A publish now raises unless the broker confirms it.
    channel.basic_qos(prefetch_count=20)
    for delivery, properties, body in channel.consume(QUEUE):
        queued_ms, headers = queued_at_ms(properties), dict(properties.headers or {})
        is_worn = int(headers.pop(RETURNS, 0)) >= RETURNS_MAX  # Its copy at the end of the queue counts from zero.
        if queue := QUEUE if is_worn else settle(body, queued_ms, connection.sleep):  # That pause sends heartbeats.
            properties.delivery_mode = pika.DeliveryMode.Persistent.value
            properties.headers = {**headers, QUEUED_AT: str(queued_ms)}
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

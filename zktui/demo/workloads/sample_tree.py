"""The znodes that an empty demo ensemble starts with: a Kafka cluster's metadata, and a web shop's settings."""

import json

FEATURES_PATH = "/config/features"
TOPICS_PATH = "/brokers/topics"


def _encode(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


def _encode_broker(broker_id: int) -> bytes:
    host = f"kafka-{broker_id}.kafka"
    return _encode(
        {
            "listener_security_protocol_map": {"PLAINTEXT": "PLAINTEXT"},
            "endpoints": [f"PLAINTEXT://{host}:9092"],
            "jmx_port": -1,
            "features": {},
            "host": host,
            "timestamp": "1764000000000",
            "port": 9092,
            "version": 5,
        }
    )


SAMPLE_ZNODES = {
    "/brokers": b"",
    "/brokers/ids": b"",
    "/brokers/ids/0": _encode_broker(0),
    "/brokers/ids/1": _encode_broker(1),
    "/brokers/ids/2": _encode_broker(2),
    TOPICS_PATH: b"",
    f"{TOPICS_PATH}/invoices": _encode({"partitions": {"0": [1, 2, 0]}, "version": 3}),
    f"{TOPICS_PATH}/orders": _encode({"partitions": {"0": [0, 1, 2], "1": [1, 2, 0], "2": [2, 0, 1]}, "version": 3}),
    "/config": b"",
    "/config/billing.properties": b"currency=EUR\nbatch.size=200\nretry.backoff.ms=500\n",
    FEATURES_PATH: _encode({"express_checkout": True, "gift_cards": False, "max_cart_items": 50}),
    "/config/topics": b"",
    "/config/topics/orders": _encode({"version": 1, "config": {"retention.ms": "604800000"}}),
    "/controller_epoch": b"7",
}
"""The value of each path. Parents come before their children."""

"""Charges the order that its argument names, once, and prints the receipt."""

import sys

from hapax import idempotent


@idempotent("payments.charge", key=lambda order: order)
def charge(order):
    print("charging")
    return f"receipt for {order}"


print(charge(sys.argv[1]))

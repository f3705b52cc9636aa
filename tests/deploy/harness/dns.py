"""A DNS server for the names of pods."""

import socket
import socketserver
import struct
import threading
import time


class Dns(socketserver.ThreadingUDPServer):
    """Answers with the IPv4 addresses that `find` returns for a name, after `delay` seconds."""

    daemon_threads = True

    def __init__(self, test, address, find):
        super().__init__((address, 53), Question)
        self.find, self.delay = find, 0
        threading.Thread(target=self.serve_forever, daemon=True).start()
        test.addCleanup(self.server_close)
        test.addCleanup(self.shutdown)


class Question(socketserver.BaseRequestHandler):
    def handle(self):
        (query, reply_to), labels, at = self.request, [], 12
        while length := query[at]:
            labels.append(query[at + 1 : at + 1 + length].decode())
            at += 1 + length
        found = self.server.find(".".join(labels))
        addresses = found if query[at + 1 : at + 3] == b"\0\1" else []
        header = query[:2] + struct.pack("!5H", 0x8580 if found else 0x8583, 1, len(addresses), 0, 0)
        records = [struct.pack("!3HIH", 0xC00C, 1, 1, 5, 4) + socket.inet_aton(address) for address in addresses]
        time.sleep(self.server.delay)
        reply_to.sendto(header + query[12 : at + 5] + b"".join(records), self.client_address)

"""Run as `watch_packets.py MARKER`. Prints both ports of each loopback packet with the marker."""

import socket
import struct
import sys

ETHERNET_HEADER = 14
IPV4 = 0x0800

marker = sys.argv[1].encode()
packets = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(IPV4))
packets.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 24)
packets.bind(("lo", 0))
print("watching", flush=True)
seen = set()
while True:
    packet = packets.recv(1 << 17)
    if marker not in packet:
        continue
    ip_header = 4 * (packet[ETHERNET_HEADER] & 0x0F)
    ports = struct.unpack_from("!HH", packet, ETHERNET_HEADER + ip_header)
    if ports not in seen:
        seen.add(ports)
        print("ports", *ports, flush=True)

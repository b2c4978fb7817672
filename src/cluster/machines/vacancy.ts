/**
 * Lets a waiting machine tell a recovery that it has neither an etcd member nor data, so that it
 * counts as lost although it responds. Both messages are authenticated by the authority's secret,
 * so other clients learn nothing, and cannot make a working machine look lost.
 * @module
 */
import { createHmac } from "node:crypto";
import { labels } from "../../base/labels.ts";
import type { Random } from "../../base/ports.ts";
import { sameTag } from "../../control/macs.ts";

const nonceChars = 32;

function exchangeOf(secret: Buffer, address: string, nonce: string) {
  const tag = (kind: string): string =>
    createHmac("sha256", secret)
      .update(`${labels.vacancy}${kind}\0${address}\0${nonce}`)
      .digest("hex");
  return { request: nonce + tag("request"), reply: tag("reply") };
}

/** A new request for the machine at this address, and the reply that it sends if it is vacant. */
export const vacancyExchange = (secret: Buffer, address: string, random: Random) =>
  exchangeOf(secret, address, random.public(nonceChars / 2).toString("hex"));

/** The reply of a vacant machine, or "" if the request is not authentic. */
export function vacancyReply(secret: Buffer, address: string, received: string): string {
  const { request, reply } = exchangeOf(secret, address, received.slice(0, nonceChars));
  return sameTag(Buffer.from(request), Buffer.from(received)) ? reply : "";
}

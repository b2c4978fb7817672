/**
 * Parses a key followed by members.
 * @module
 */
import type { Args } from "../args.ts";
import { keysFrom } from "../key-args.ts";

export interface KeyAndMember {
  readonly key: Buffer;
  readonly member: Buffer;
}

export interface KeyAndMembers {
  readonly key: Buffer;
  readonly members: readonly Buffer[];
}

export const keyAndMember = (args: Args): KeyAndMember => ({
  key: args.bytes(0),
  member: args.bytes(1),
});

export const keyAndMembers = (args: Args): KeyAndMembers => ({
  key: args.bytes(0),
  members: keysFrom(args, 1),
});

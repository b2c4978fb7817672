/**
 * Branded number types, so that the compiler rejects a mix-up of, for example, a key id and a log
 * index. They cost nothing at run time. docs/formats defines the terms.
 * @module
 */

declare const brand: unique symbol;
type Brand<T, Name extends string> = T & { readonly [brand]: Name };

/** Identifies a DEK. It is a u32 and never 0, which means "unencrypted". */
export type KeyId = Brand<number, "KeyId">;
/** Position of an entry in a group's log, starting at 1. A safe integer. */
export type LogIndex = Brand<number, "LogIndex">;
/**
 * The number of a node's incarnation under one DEK, from 1 to 65535. Each start is a new
 * incarnation.
 */
export type Epoch = Brand<number, "Epoch">;
/** The low 16 bits of the 64-bit FNV-1a hash of the node's id. */
export type NodeId16 = Brand<number, "NodeId16">;
/** The 64-bit FNV-1a hash of the node's id. */
export type FullNodeId = Brand<bigint, "FullNodeId">;
/** Identifies a group, as a u16. An embedded node has a single group, number 0. */
export type GroupId = Brand<number, "GroupId">;
/** First 8 bytes of SHA-256(salt) of an accepted registration, big-endian. */
export type SessionId = Brand<bigint, "SessionId">;
/** 16 random bytes that identify a cluster. */
export type ClusterId = Brand<Uint8Array, "ClusterId">;

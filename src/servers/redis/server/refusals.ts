/**
 * Replies to connections that are closed at once.
 * @module
 */

/** Text of networking.c in Redis 7.0: without a password only local clients are accepted. */
export const protectedText =
  "-DENIED Redis is running in protected mode because protected mode is enabled and no password " +
  "is set for the default user. In this mode connections are only accepted from the loopback " +
  "interface. If you want to connect from external computers, set a password, or turn protected " +
  "mode off with CONFIG SET protected-mode no from the loopback interface.\r\n";
export const maxClientsText = "-ERR max number of clients reached\r\n";

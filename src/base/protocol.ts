/**
 * The version of everything that the processes of a cluster say to each other. Processes with
 * different versions refuse each other, so raising it rules out a rolling upgrade. Adding a call or
 * a field does not raise it. See docs/design/packaging.md#feature-levels.
 * @module
 */

export const protocolVersion = 3;

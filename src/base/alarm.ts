/**
 * Alarms: events that an operator should know about. The node counts and logs each of them.
 * @module
 */

/**
 * Raises an alarm.
 * @param event - One of `alarmEvents`.
 * @param cause - The error; a text if there is no error.
 * @param detail - The text for the log, if it is not the error's message.
 */
export type Alarm = (event: string, cause: Error | string, detail?: string) => void;

/** Receives each alarm of a node, with its text for the log and its error, if it has one. */
export type AlarmListener = (event: string, detail: string, error: Error | null) => void;

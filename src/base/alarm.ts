/**
 * Alarms: events that an operator should know about. The node counts and logs each of them.
 * @module
 */

/**
 * Raises an alarm.
 * @param event - One of `alarmEvents`.
 * @param cause - The error, or a description if there is no error object.
 * @param detail - The log message. Defaults to the error's message.
 */
export type Alarm = (event: string, cause: Error | string, detail?: string) => void;

/**
 * Receives every alarm that a node raises, with its log message and the underlying error, if any.
 */
export type AlarmListener = (event: string, detail: string, error: Error | null) => void;

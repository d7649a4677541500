export { FollowedClock } from './followed-clock.ts';
export { logNote } from './log-note.ts';
export { MqttTime } from './mqtt-time.ts';
export { SystemClockWatch, type SystemClockWatchOptions } from './system-clock-watch.ts';
export { formatTimeServer, type TimeServer, timeServerSchema } from './time-server.ts';
export { UdpTime } from './udp-time.ts';

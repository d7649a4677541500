import { decodeTimeAnswer, encodeTimeQuestion } from '../mesh-time/index.ts';
import { FollowedClock, type FollowedClockOptions } from './followed-clock.ts';

export interface MqttTimeOptions extends Omit<FollowedClockOptions, 'ask'> {
  /** Publishes a request at QoS 0. `server` is an entry of `servers`: the id of the requesting device, whose `time` topic is used. */
  publish: (server: string, payload: string) => void;
}

/** Follows mesh time over MQTT: requests go to the device's `time` topic, and responses arrive on its `now` topic. */
export class MqttTime {
  readonly clock: FollowedClock;

  constructor({ publish, ...options }: MqttTimeOptions) {
    this.clock = new FollowedClock({
      ...options,
      ask: (server, question) => publish(server, encodeTimeQuestion(question)),
    });
  }

  /** Call as soon as a message arrives on the `now` topic. */
  heard(payload: Uint8Array): void {
    const receivedMs = this.clock.monotonicMs();
    const answer = decodeTimeAnswer(payload);
    if (answer === undefined) this.clock.malformed();
    else this.clock.answered(answer, receivedMs);
  }
}

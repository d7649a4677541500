import type { Clock } from '../../../core/base/time/index.ts';
import { decodeTimeQuestion, encodeTimeAnswer } from '../../../core/device/clock-sync/mesh-time/index.ts';
import { meshTopic, parseMeshTopic, parseShardTopic } from '../../../core/protocol/index.ts';
import { type DeviceTimeCounts, type MeshAt, noDeviceTimeCounts } from './options.ts';
import { SeenRequests } from './seen-requests.ts';

export interface MqttResponderOptions {
  /** Name of this gateway. */
  name: string;
  /** All gateways of the site. Their `time` topics carry probes (see ../probe), not device requests. */
  gateways: readonly string[];
  clock: Pick<Clock, 'monotonicMs'>;
  meshAt: MeshAt;
}

/**
 * Answers devices' time requests over MQTT. A request is routed to its device's shard, so the shard's owner answers. The broker
 * ACL lets a device publish only on its own topics, and only gateways and operators on its `now` topic.
 */
export class MqttResponder {
  readonly #options: MqttResponderOptions;
  readonly #gateways: ReadonlySet<string>;
  readonly #seen = new SeenRequests();
  readonly counts: DeviceTimeCounts = noDeviceTimeCounts();

  constructor(options: MqttResponderOptions) {
    this.#options = options;
    this.#gateways = new Set(options.gateways);
  }

  /**
   * Returns the response to publish immediately at QoS 0, or undefined if the message is not a time request. arrivedMs is
   * monotonic. Accepts topics with or without a shard prefix.
   */
  answer(
    deliveredTopic: string,
    payload: Uint8Array,
    arrivedMs: number,
  ): { topic: string; payload: string } | undefined {
    // Fast exit: nearly all messages are readings.
    if (!deliveredTopic.endsWith('/time')) return undefined;
    const asked = parseMeshTopic(parseShardTopic(deliveredTopic)?.topic ?? deliveredTopic);
    if (asked?.kind !== 'time' || this.#gateways.has(asked.device)) return undefined;
    const { site, device } = asked;
    const question = decodeTimeQuestion(payload);
    if (question === undefined) {
      this.counts.malformed += 1;
      return undefined;
    }
    if (!this.#seen.admit(device, question.id)) {
      this.counts.replayed += 1;
      return undefined;
    }
    this.counts.answered += 1;
    const { name, clock, meshAt } = this.#options;
    const { ms: t2Ms } = meshAt(arrivedMs);
    const { ms: t3Ms, uncertaintyMs, kind } = meshAt(clock.monotonicMs());
    const answer = { ...question, t2Ms, t3Ms, uncertaintyMs, kind, serverId: name };
    return { topic: meshTopic(site, device, 'now'), payload: encodeTimeAnswer(answer) };
  }
}

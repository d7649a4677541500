import { automationFaults } from '../core/index.ts';
import type { Heartbeat } from '../delivery/heartbeat.ts';
import { UnconfirmedNotice } from '../evaluation/site-notices.ts';
import type { Watcher } from '../evaluation/watcher.ts';
import type { Announcer } from './announcer.ts';
import type { Parts } from './engine-inputs.ts';
import { INTERVAL_MS } from './loops.ts';
import { Takeover } from './takeover.ts';

type ReporterOptions = Parts & { watcher: Watcher; heartbeat: Heartbeat; announcer: Announcer };

/** Shares this gateway's status report. */
export class Reporter {
  /** Whether this gateway is producing reports. A gateway with no peers and no rules produces none. */
  isReporting = false;
  readonly #options: ReporterOptions;
  readonly #unconfirmed: UnconfirmedNotice;
  readonly #takeover: Takeover;

  constructor(options: ReporterOptions) {
    this.#options = options;
    this.#unconfirmed = new UnconfirmedNotice(options);
    this.#takeover = new Takeover(options);
  }

  start(): void {
    const { loops, fallback, role } = this.#options;
    // A gateway with peers sends them reports even while there are no rules, so that they have one when the first rule is added.
    const needsReport = (): boolean => {
      const isNeeded = fallback.isProbing || role.gateways.length > 1;
      this.isReporting &&= isNeeded;
      return isNeeded;
    };
    this.#takeover.start();
    let rounds = 0;
    loops.every(INTERVAL_MS.report, needsReport, async () => {
      if (!fallback.isProbing && rounds++ % 2 === 1) return;
      await this.#share().finally(() => {
        this.isReporting = true;
        loops.wake();
      });
    });
  }

  /** Resolves when `reports` has a recent report from this gateway. */
  async refresh(): Promise<void> {
    if (!this.isReporting) await this.#share();
  }

  async #share(): Promise<void> {
    const { gateway, mirror, role, reports, stall, writer, watcher, heartbeat, announcer } = this.#options;
    const own = await this.#options.report();
    watcher.isCaughtUp = own.currentShards.length > 0;
    const currentShards = mirror.revision > 0 ? own.currentShards : [];
    this.#takeover.note(currentShards);
    const automations = automationFaults(this.#options.automationProblems());
    for (const event of this.#unconfirmed.step(automations.unconfirmed, role.isAlone)) announcer.add(event);
    reports.share(
      {
        ...stall.report(writer),
        automations,
        ...own,
        currentShards,
        role: role.isAlone ? 'alone' : role.isLeader ? 'leader' : 'follower',
        heartbeat: heartbeat.isSet ? heartbeat.own : undefined,
        gateway,
        lagging: [...watcher.lagging],
      },
      role.gateways,
    );
  }
}

import type { HubMember, HubQuota } from '../../../core/operations/hub.ts';
import type { Span } from '../../../core/time/index.ts';
import type { Running, Site } from '../../wiring/index.ts';

export interface Sender {
  /** The invitation's name. */
  site: string;
  /** The sending gateway's id: a valid name, but chosen by the site. */
  node: string;
  /** Identifies the enrolment. It changes when the name is invited again. */
  id: string;
  quota: HubQuota;
  /** Set once the sender has been admitted, which is before any receiver sees it. */
  branch?: Branch;
}

/** An unbroken stretch of a site's history. Reinstalling the site or restoring it from a backup starts a new branch. */
export interface Branch {
  id: string;
  /** The installation's id, which changes with a reinstallation but not with a restore. */
  installation: string;
  /** The periods in which the hub heard from an earlier installation, or from this one after the backup that it was restored from. */
  others: Span[];
}

/** Consumes one kind of section on each node of a hub. */
export interface Receiver extends Pick<Running, 'findings' | 'status' | 'stop'> {
  kind: number;
  /** Resolves with the acknowledgement, after the sync. An error fails only this section, and the site gets its code. */
  receive(from: Sender, body: Uint8Array): Promise<Uint8Array>;
  /** Called for each authenticated request, also for a heartbeat without sections. */
  onContact?(from: Sender): unknown;
  /** Comes first in the site's problems. Called for each site in a list, so it must be cheap. */
  problemsOf?(site: string): string[];
}

export interface ReceiverContext {
  members: { get(name: string): HubMember | undefined; list(): HubMember[] };
  parts: readonly Receiver[];
  receiver<R extends Receiver>(kind: number): R | undefined;
}

export type ReceiverFactory = (
  site: Site,
  context: ReceiverContext,
) => Receiver | Receiver[] | Promise<Receiver | Receiver[]>;

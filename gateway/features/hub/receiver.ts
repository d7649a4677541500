import type { Span } from '../../../core/base/time/index.ts';
import type { HubMember, HubQuota } from '../../../core/operations/hub.ts';
import type { Needs, Running } from '../../wiring/index.ts';

export interface Sender {
  /** The site's name on the hub, as given in its invitation. */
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

/** Handles one kind of section (a typed part of a site's request, such as live readings or state). It runs on each node of a hub. */
export interface Receiver extends Pick<Running, 'findings' | 'status' | 'stop'> {
  kind: number;
  /** Resolves with the acknowledgement once the data is durable. An error fails only this section, and the site gets the error's code. */
  receive(from: Sender, body: Uint8Array): Promise<Uint8Array>;
  /** Called for each authenticated request, also for a heartbeat without sections. */
  onContact?(from: Sender): unknown;
  /**
   * The problems that this receiver finds with a site, shown before the site's other problems. Listing the sites calls it once for each, so
   * it must be cheap.
   */
  problemsOf?(site: string): string[];
}

export interface ReceiverContext {
  members: { get(name: string): HubMember | undefined; list(): HubMember[] };
  parts: readonly Receiver[];
  receiver<R extends Receiver>(kind: number): R | undefined;
}

export type ReceiverServices = Needs<
  'admin' | 'cluster' | 'copies' | 'deps' | 'features' | 'meshTime' | 'readings' | 'state' | 'store'
>;

export type ReceiverFactory = (
  site: ReceiverServices,
  context: ReceiverContext,
) => Receiver | Receiver[] | Promise<Receiver | Receiver[]>;

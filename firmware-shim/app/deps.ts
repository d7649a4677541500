import type { ShadowClient } from '../../core/device/link/index.ts';
import type { Uplink } from '../../core/device/uplink/index.ts';
import type { DeviceMeta } from '../../core/protocol/index.ts';
import type { ShimCalls } from '../commands/index.ts';
import type { InputDeps } from '../inputs/input.ts';
import type { ShimUpdatesDeps } from '../updates/index.ts';

/** What the user's program needs of the shim. */
export interface AppDeps extends InputDeps {
  /** A local program, which runs instead of a deployed one. */
  file: string | undefined;
  updates: ShimUpdatesDeps;
  meta: DeviceMeta;
  uplink: Pick<Uplink, 'link' | 'timestamps' | 'account'>;
  calls: Pick<ShimCalls, 'outputs' | 'offer'>;
  shadow: Pick<ShadowClient, 'report' | 'linkUp'>;
  /** The shadow's `intervalMs`, which the shim and the program share. */
  intervalMs: () => number | undefined;
  /** The shadow settings of the shim's other parts. */
  otherSettings: readonly string[];
}

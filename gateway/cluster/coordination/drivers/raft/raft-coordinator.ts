import type { GroupNode } from '../../../consensus/index.ts';
import type { CoordinatorStatus } from '../../types.ts';
import { LogCoordinator, type LogCoordinatorDeps } from '../log/index.ts';

type RaftCoordinatorDeps = LogCoordinatorDeps & { group: GroupNode };

export class RaftCoordinator extends LogCoordinator {
  readonly #deps: RaftCoordinatorDeps;

  constructor(deps: RaftCoordinatorDeps) {
    super(deps);
    this.#deps = deps;
  }

  async status(): Promise<CoordinatorStatus> {
    const { status } = this.#deps.group;
    const { revision, compactedRevision } = this.#deps.machine.state;
    return {
      driver: 'raft',
      ...(status?.leader === undefined ? {} : { leader: status.leader }),
      term: status?.term ?? 0,
      revision,
      compactedRevision,
      members: (status?.members ?? []).map(({ name, role }) => ({ name, role })),
    };
  }
}

import { afterAll, beforeAll, beforeEach, describe } from 'vitest';
import { Bench, type CoordinatorCluster } from './coordinator/bench.ts';
import { faultsContract } from './coordinator/faults.ts';
import { historyContract } from './coordinator/history.ts';
import { keysContract } from './coordinator/keys.ts';
import { leasesContract } from './coordinator/leases.ts';
import { transactionsContract } from './coordinator/transactions.ts';
import { watchesContract } from './coordinator/watches.ts';

export type { CoordinatorCluster } from './coordinator/bench.ts';

/** The contract of every Coordinator driver. The suite shares one store, and each test has its own keys. */
export function coordinatorContract(name: string, makeCluster: () => Promise<CoordinatorCluster>): void {
  describe(`coordinator: ${name}`, () => {
    const bench = new Bench();

    beforeAll(async () => bench.open(await makeCluster()));
    afterAll(() => bench.close());
    beforeEach(() => bench.nextTest());

    keysContract(bench);
    transactionsContract(bench);
    leasesContract(bench);
    watchesContract(bench);
    historyContract(bench);
    faultsContract(bench);
  });
}

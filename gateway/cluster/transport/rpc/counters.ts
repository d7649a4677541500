/** RPC totals since startup. */
export interface RpcCounters {
  calls: number;
  callsFailed: number;
  requestsResent: number;
  /** Responses that arrived after the call had ended. */
  answersUnexpected: number;
  requestsHandled: number;
  /** Duplicate requests that joined a running handler; requestsReplayed counts those answered from the cache. */
  requestsJoined: number;
  requestsReplayed: number;
  /** `busy` responses, by the limit that was reached. */
  busyRunning: number;
  busyAnswers: number;
  handlersCancelled: number;
}

export function newRpcCounters(): RpcCounters {
  return {
    calls: 0,
    callsFailed: 0,
    requestsResent: 0,
    answersUnexpected: 0,
    requestsHandled: 0,
    requestsJoined: 0,
    requestsReplayed: 0,
    busyRunning: 0,
    busyAnswers: 0,
    handlersCancelled: 0,
  };
}

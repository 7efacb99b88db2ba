// AG-UI for pages. An answer is a run, not the response to a request, so it continues while no
// page is open and is the same in every tab. Back ends use `@statuswire/client/ag-ui/server`.

export { StatuswireAgent, type StatuswireAgentOptions } from "./ag-ui/agent.ts";
export type { AgUiRequest } from "./ag-ui/thread.ts";
export { isTurnRefusal } from "./turns/turn.ts";

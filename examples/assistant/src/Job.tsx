import { useState } from "react";
import { api } from "./api.ts";
import { useJob } from "./statuswire.tsx";
import { SteadyButton } from "./SteadyButton.tsx";

export function Job({ id }: { id: string }) {
  const job = useJob(id);
  const [error, setError] = useState<Error>();
  const attempt = (action: () => Promise<unknown>) => action().then(() => setError(undefined), setError);
  return (
    <div className="job">
      {error && <span role="alert">{error.message}</span>}
      {job && <label>{job.text}<progress value={job.fraction} /></label>}
      {job ? <SteadyButton key={job.id} onClick={() => attempt(job.cancel)}>Cancel</SteadyButton> : <button onClick={() => attempt(() => api("POST", `cases/${id}/export`))}>Export orders</button>}
    </div>
  );
}

<script>
  import { toStore } from "svelte/store";
  import { setStatuswire, useConnection, usePresence, useProgress, useStatuses } from "@statuswire/client/svelte";
  import { getToken } from "./token.js";

  setStatuswire({ servers: "/ws", token: getToken });
  let category = $state("");
  const timeline = useStatuses("demo", toStore(() => ({ categories: category ? [category] : undefined, deltas: false, persist: true })));
  const progress = useProgress("demo");
  const presence = usePresence("demo");
  const connection = useConnection();
</script>

<p role="status">{$connection.state} {($connection.reason ?? $timeline.reason)?.message}</p>
<p>Here: {$presence.members.map(({ user }) => user).join(", ")}</p>
{#if $progress}<progress value={$progress.step} max={$progress.total}></progress>{/if}
<select bind:value={category} aria-label="Show">
  {#each ["", "engine", "tool", "workflow", "progress", "error", "info"] as name}<option value={name}>{name || "all"}</option>{/each}
</select>
{#if $timeline.hasOlder}<button onclick={$timeline.loadOlder}>Load older</button>{/if}
<ol>
  {#each $timeline.statuses as status (status.sequence)}<li>{status.category}: {status.text}</li>{/each}
</ol>

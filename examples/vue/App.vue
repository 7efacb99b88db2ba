<script setup>
import { ref } from "vue";
import { useConnection, usePresence, useProgress, useStatuses } from "@statuswire/client/vue";

const category = ref("");
const timeline = useStatuses("demo", () => ({ categories: category.value ? [category.value] : undefined, deltas: false, persist: true }));
const progress = useProgress("demo");
const presence = usePresence("demo");
const connection = useConnection();
</script>

<template>
  <p role="status">{{ connection.state }} {{ (connection.reason ?? timeline.reason)?.message }}</p>
  <p>Here: {{ presence.members.map(({ user }) => user).join(", ") }}</p>
  <progress v-if="progress" :value="progress.step" :max="progress.total" />
  <select v-model="category" aria-label="Show">
    <option v-for="name in ['', 'engine', 'tool', 'workflow', 'progress', 'error', 'info']" :key="name" :value="name">{{ name || "all" }}</option>
  </select>
  <button v-if="timeline.hasOlder" @click="timeline.loadOlder">Load older</button>
  <ol>
    <li v-for="status in timeline.statuses" :key="status.sequence">{{ status.category }}: {{ status.text }}</li>
  </ol>
</template>

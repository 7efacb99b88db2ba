create table if not exists orders as
  select id, id % 12 + 1 as month, id * 10 as cents from generate_series(1, 1200) as id;

create table if not exists totals (
  report text,
  month int,
  cents bigint not null,
  primary key (report, month)
);

create table if not exists reports (
  id text primary key,
  csv text not null,
  published boolean not null default false
);

create extension pgcrypto; -- for the passwords

create table users (id text primary key, password text not null);
create table conversations (id uuid primary key default gen_random_uuid(), title text not null);
create table members (
  conversation uuid references conversations on delete cascade,
  user_id text references users on delete cascade,
  primary key (conversation, user_id)
);

-- Notify Statuswire when access changes.
create or replace function statuswire_changed() returns trigger language plpgsql as $$
begin
  if tg_op = 'TRUNCATE' then perform pg_notify('statuswire', '{}'); end if;
  if tg_op in ('UPDATE', 'DELETE') then perform pg_notify('statuswire', json_build_object(tg_argv[0], to_jsonb(old) -> tg_argv[1])::text); end if;
  if tg_op in ('UPDATE', 'INSERT') then perform pg_notify('statuswire', json_build_object(tg_argv[0], to_jsonb(new) -> tg_argv[1])::text); end if;
  return null;
end $$;
create trigger statuswire after insert or update or delete on members
  for each row execute function statuswire_changed('conversation', 'conversation');
create trigger statuswire_truncate after truncate on members execute function statuswire_changed();
create trigger statuswire after insert or update or delete on conversations
  for each row execute function statuswire_changed('conversation', 'id');
create trigger statuswire_truncate after truncate on conversations execute function statuswire_changed();

insert into users values ('alice', crypt('wonderland', gen_salt('bf'))), ('bob', crypt('builder', gen_salt('bf')));
insert into conversations (title) values ('About trees'), ('About birds');
insert into members select id, 'alice' from conversations;
insert into members select id, 'bob' from conversations where title = 'About birds';

-- The bank in PostgreSQL. Each transfer is one call, with a key that makes it safe to repeat.
create table accounts(id int primary key, balance bigint not null check (balance >= 0))
    with (fillfactor = 70);
create table transfers(key uuid primary key, sums bigint[]);
insert into accounts select i, 1000000000 from generate_series(0, 10001) i;
create function transfer(k uuid, ids int[], amounts bigint[]) returns bigint[]
language plpgsql as $$
declare made bigint[]; line record; total bigint;
begin
    select sums into made from transfers where key = k;
    if found then return made; end if;
    for line in select * from unnest(ids, amounts) u(id, amount) order by id loop
        update accounts set balance = balance + line.amount where id = line.id
            returning balance into total;
        made := made || total;
    end loop;
    insert into transfers(key, sums) values (k, made);
    return made;
end $$;
vacuum analyze;

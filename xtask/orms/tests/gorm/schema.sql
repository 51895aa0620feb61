CREATE TABLE `users` (`id` integer PRIMARY KEY AUTOINCREMENT,`name` text,`admin` numeric,`created_at` datetime,CONSTRAINT `uni_users_name` UNIQUE (`name`));
CREATE TABLE `posts` (`id` integer PRIMARY KEY AUTOINCREMENT,`user_id` integer,CONSTRAINT `fk_users_posts` FOREIGN KEY (`user_id`) REFERENCES `users`(`id`));

-- The clients of the authorization server, as mysqldump writes them. The secret of the provider is provider-secret.
INSERT INTO `oauth_client_details` VALUES
('provider',NULL,'{bcrypt}$2a$10$xmRwpvRiepi7dJkkhCVaAOtPTtQqtYFS6Efz35lIXWaw4AuYklrsW','read','','','',NULL,NULL,NULL,NULL),
('consumer','','{noop}c0n+sumer%41==','read,write','client_credentials',NULL,'ROLE_ADMIN',NULL,NULL,'{}','true'),
('billing','billing','billing-secret','read','client_credentials,implicit',NULL,NULL,604800,NULL,NULL,NULL);
